package check_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/checktest"
)

func step(s check.Step, job string, call, end int, change ...func(*check.JobEvent)) check.JobEvent {
	h := check.JobEvent{Step: s, Queue: "q", Job: job, Call: time.Duration(call), Return: time.Duration(end), Outcome: katakv.OutcomeApplied}
	for _, c := range change {
		c(&h)
	}
	return h
}

func unknown(h *check.JobEvent) { h.Outcome, h.Return = katakv.OutcomeUnknown, check.Never }
func refused(h *check.JobEvent) { h.Outcome = katakv.OutcomeNotApplied }
func keeps(h *check.JobEvent)   { h.ToOwnList = true }
func urgent(h *check.JobEvent)  { h.Rank = -1 }
func unsure(h *check.JobEvent)  { h.QueueUnread = true }

func until(at int) func(*check.JobEvent) {
	return func(h *check.JobEvent) { h.Until = time.Duration(at) }
}

func TestJobs(t *testing.T) {
	const put, take, finish = check.PutJob, check.TakeJob, check.FinishJob
	a, b := step(put, "a", 1, 2), step(put, "b", 3, 4)
	for _, test := range []struct {
		name  string
		steps []check.JobEvent
		left  []string
		want  []string
	}{
		{"one taken, one left", []check.JobEvent{a, b, step(take, "a", 5, 6)}, []string{"b"}, nil},
		{"lost", []check.JobEvent{a, b}, []string{"b"}, []string{`job "a" is lost`}},
		{"lost with an answer", []check.JobEvent{a, b, step(take, "", 5, 6, unknown)}, []string{"b"}, nil},
		{"two lost with one answer", []check.JobEvent{a, b, step(take, "", 5, 6, unknown)}, nil, []string{`job "b" is lost`}},
		{"lost though it was to be kept", []check.JobEvent{a, step(take, "", 5, 6, unknown, keeps)}, nil, []string{`job "a" is lost`}},
		{"lost from its hands", []check.JobEvent{a, step(take, "a", 5, 6, keeps)}, nil, []string{`job "a" is lost`}},
		{"finished", []check.JobEvent{a, step(take, "a", 5, 6, keeps), step(finish, "a", 7, 8)}, nil, nil},
		{"perhaps finished", []check.JobEvent{a, step(take, "a", 5, 6, keeps), step(finish, "a", 7, 8, unknown)}, nil, nil},
		{"finished, but there", []check.JobEvent{a, step(take, "a", 5, 6, keeps), step(finish, "a", 7, 8)}, []string{"a"}, []string{"is back"}},
		{"given twice", []check.JobEvent{a, step(take, "a", 5, 6), step(take, "a", 7, 8)}, nil, []string{"given twice"}},
		{"there twice", []check.JobEvent{a}, []string{"a", "a"}, []string{"lies in [q q]"}},
		{"from nowhere", []check.JobEvent{step(take, "a", 5, 6)}, []string{"b"}, []string{"from nowhere", "nobody has put it"}},
		{"before it was put", []check.JobEvent{step(put, "a", 7, 8), step(take, "a", 5, 6)}, nil, []string{"from nowhere"}},
		{"refused", []check.JobEvent{step(put, "a", 1, 2, refused)}, nil, nil},
		{"refused, but there", []check.JobEvent{step(put, "a", 1, 2, refused)}, []string{"a"}, []string{"refused, but there"}},
		{"perhaps put", []check.JobEvent{step(put, "a", 1, 2, unknown)}, nil, nil},
		{"out of turn", []check.JobEvent{a, b, step(take, "b", 5, 6), step(take, "a", 7, 8)}, nil, []string{"out of turn"}},
		{"out of turn, the other is left", []check.JobEvent{a, b, step(take, "b", 5, 6)}, []string{"a"}, []string{"out of turn"}},
		{"together", []check.JobEvent{a, b, step(take, "b", 5, 7), step(take, "a", 6, 8)}, nil, nil},
		{"more urgent", []check.JobEvent{a, step(put, "b", 3, 4, urgent), step(take, "b", 5, 6), step(take, "a", 7, 8)}, nil, nil},
		{"less urgent", []check.JobEvent{step(put, "b", 1, 2), step(put, "a", 3, 4, urgent), step(take, "b", 5, 6), step(take, "a", 7, 8)}, nil, []string{"out of turn"}},
		{"in vain", []check.JobEvent{a, step(take, "", 5, 6), step(take, "a", 7, 8)}, nil, []string{"waited in vain"}},
		{"in vain without a leader", []check.JobEvent{a, step(take, "", 5, 6, unsure), step(take, "a", 7, 8)}, nil, nil},
		{"in vain since it was not woken", []check.JobEvent{a, step(take, "", 0, 6, until(3)), step(take, "a", 7, 8)}, nil, []string{"waited in vain"}},
		{"in vain until just before", []check.JobEvent{a, step(take, "", 0, 6, until(2)), step(take, "a", 7, 8)}, nil, nil},
		{"in vain before there was one", []check.JobEvent{a, step(take, "", 1, 6), step(take, "a", 7, 8)}, nil, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			checktest.WantError(t, check.Jobs(test.steps, map[string][]string{"q": test.left}), test.want...)
		})
	}
}
