package simcheck_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// entry returns an entry whose value is a letter.
func entry(id int, value string) simcheck.StreamEntry {
	return simcheck.StreamEntry{ID: simcheck.StreamID{Ms: uint64(id)}, Value: value}
}

// during returns a step that is sent at a time and answered one later.
func during(at int, client int, step simcheck.StreamStep, entries ...simcheck.StreamEntry) simcheck.StreamEvent {
	h := simcheck.StreamEvent{
		Client: client, Step: step, Call: time.Duration(at), Return: time.Duration(at + 1),
		Outcome: katakv.OutcomeApplied, Entries: entries,
	}
	if step >= simcheck.DeliverEntries {
		h.Group = "g"
	}
	return h
}

func behind(id int, h simcheck.StreamEvent) simcheck.StreamEvent {
	h.ID.Ms = uint64(id)
	return h
}

func waiting(until int, h simcheck.StreamEvent) simcheck.StreamEvent {
	h.Return, h.Until = time.Duration(until+1), time.Duration(until)
	return h
}

func unanswered(h simcheck.StreamEvent) simcheck.StreamEvent {
	h.Outcome, h.Return, h.Entries = katakv.OutcomeUnknown, check.Never, nil
	return h
}

func TestStreams(t *testing.T) {
	const add, trim, read = simcheck.AddEntry, simcheck.TrimEntries, simcheck.ReadEntries
	a, b, c := entry(1, "a"), entry(2, "b"), entry(3, "c")
	adds := []simcheck.StreamEvent{during(1, 0, add, a), during(3, 0, add, b), during(5, 0, add, c)}
	maybe := during(1, 0, add, entry(0, "a"))
	maybe.Outcome, maybe.Return = katakv.OutcomeUnknown, check.Never
	refused := during(1, 0, add, entry(0, "a"))
	refused.Outcome = katakv.OutcomeNotApplied
	limited, unread := during(7, 1, read, a), during(7, 1, read)
	limited.Limited, unread.Unread = true, true
	for _, test := range []struct {
		name  string
		steps []simcheck.StreamEvent // after adds, unless they begin with an addition
		want  []string
	}{
		{"all", []simcheck.StreamEvent{during(7, 1, read, a, b, c), behind(2, during(7, 1, read, c))}, nil},
		{"some", []simcheck.StreamEvent{limited, behind(1, during(9, 1, read, b, c))}, nil},
		{"one too late", []simcheck.StreamEvent{during(5, 1, read, a, b)}, nil},
		{"lost at the end", []simcheck.StreamEvent{during(7, 1, read, a, b)}, []string{"is missing"}},
		{"a gap", []simcheck.StreamEvent{during(5, 1, read, a, c)}, []string{"is missing"}},
		{"out of order", []simcheck.StreamEvent{during(7, 1, read, a, c, b)}, []string{"out of order"}},
		{"again", []simcheck.StreamEvent{behind(1, during(7, 1, read, a, b, c))}, []string{"out of order"}},
		{"in vain", []simcheck.StreamEvent{during(7, 1, read)}, []string{"is missing"}},
		{"without a leader", []simcheck.StreamEvent{unread}, nil},
		{"waited in vain", []simcheck.StreamEvent{behind(2, waiting(7, during(4, 1, read)))}, []string{"is missing"}},
		{"waited until just before", []simcheck.StreamEvent{behind(2, waiting(6, during(4, 1, read)))}, nil},
		{"trimmed", []simcheck.StreamEvent{behind(3, during(7, 1, trim)), during(9, 1, read, c)}, nil},
		{"trimmed meanwhile", []simcheck.StreamEvent{behind(3, during(7, 1, trim)), during(7, 1, read, a, b, c)}, nil},
		{"trimmed too much", []simcheck.StreamEvent{behind(2, during(7, 1, trim)), during(9, 1, read, c)}, []string{"is missing"}},
		{"trimmed, but there", []simcheck.StreamEvent{behind(2, during(7, 1, trim)), during(9, 1, read, a, b, c)}, []string{"trimmed below"}},
		{"from nowhere", []simcheck.StreamEvent{during(7, 1, read, a, b, c, entry(4, "d"))}, []string{"from nowhere"}},
		{"another id", []simcheck.StreamEvent{during(7, 1, read, a, b, c, entry(4, "a"))}, []string{"has the ids"}},
		{"ids go back", []simcheck.StreamEvent{during(1, 0, add, b), during(3, 0, add, a)}, []string{"ids go back"}},
		{"ids of one moment", []simcheck.StreamEvent{during(1, 0, add, b), during(2, 0, add, a)}, nil},
		{"an id twice", []simcheck.StreamEvent{during(1, 0, add, a), during(1, 0, add, entry(1, "b"))}, []string{"one id"}},
		{"perhaps added", []simcheck.StreamEvent{maybe, during(3, 1, read), during(5, 1, read, a)}, nil},
		{"refused, but there", []simcheck.StreamEvent{refused, during(3, 1, read, a)}, []string{"from nowhere"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			steps := test.steps
			if steps[0].Step != add {
				steps = append(adds[:len(adds):len(adds)], steps...)
			}
			checktest.WantError(t, simcheck.Streams(steps, nil), test.want...)
		})
	}
}

func TestStreamGroups(t *testing.T) {
	const deliver, claim, list, ack = simcheck.DeliverEntries, simcheck.ClaimEntries, simcheck.ListPending, simcheck.AckEntries
	a, b := entry(1, "a"), entry(2, "b")
	adds := []simcheck.StreamEvent{during(1, 0, simcheck.AddEntry, a), during(3, 0, simcheck.AddEntry, b)}
	delivered := during(5, 1, deliver, a, b)
	one, two := map[int]int{1: 1}, map[int]int{1: 2}
	for _, test := range []struct {
		name    string
		steps   []simcheck.StreamEvent
		last    int
		pending map[int]int // consumers by id
		want    []string
	}{
		{"not delivered", nil, 0, nil, nil},
		{"acknowledged", []simcheck.StreamEvent{delivered, during(7, 1, ack, a, b)}, 2, nil, nil},
		{"pending", []simcheck.StreamEvent{delivered, during(7, 1, ack, b)}, 2, one, nil},
		{"lost", []simcheck.StreamEvent{delivered, during(7, 1, ack, b)}, 2, nil, []string{"lost an entry"}},
		{"perhaps acknowledged", []simcheck.StreamEvent{delivered, during(7, 1, ack, b), {
			Client: 1, Step: ack, Group: "g", Call: 9, Return: check.Never, Outcome: katakv.OutcomeUnknown, Entries: []simcheck.StreamEntry{a},
		}}, 2, nil, nil},
		{"trimmed", []simcheck.StreamEvent{during(5, 0, simcheck.TrimEntries), behind(2, during(5, 0, simcheck.TrimEntries)), during(7, 1, deliver, b), during(9, 1, ack, b)}, 2, nil, nil},
		{"twice", []simcheck.StreamEvent{delivered, during(7, 2, deliver, b), during(9, 1, ack, a, b)}, 2, nil, []string{"delivered twice"}},
		{"gone back", []simcheck.StreamEvent{delivered, during(7, 1, ack, a, b)}, 1, nil, []string{"has gone back"}},
		{"acknowledged, but pending", []simcheck.StreamEvent{delivered, during(7, 1, ack, a, b)}, 2, one, []string{"comes back"}},
		{"acknowledged, but claimed", []simcheck.StreamEvent{delivered, during(7, 1, ack, a, b), during(9, 2, claim, a)}, 2, nil, []string{"comes back"}},
		{"claimed", []simcheck.StreamEvent{delivered, during(7, 2, claim, a), during(9, 2, list, a), during(9, 1, ack, b)}, 2, two, nil},
		{"claimed, but still there", []simcheck.StreamEvent{delivered, during(7, 2, claim, a), during(9, 1, list, a), during(9, 1, ack, b)}, 2, two, []string{"has two consumers"}},
		{"with somebody else", []simcheck.StreamEvent{delivered, during(7, 1, ack, b)}, 2, two, []string{"has two consumers"}},
		{"perhaps claimed", []simcheck.StreamEvent{delivered, during(7, 1, ack, b), unanswered(during(7, 2, claim))}, 2, two, nil},
		{"waited in vain", []simcheck.StreamEvent{waiting(5, during(0, 2, deliver)), during(7, 1, deliver, a, b), during(9, 1, ack, a, b)}, 2, nil, []string{"waited in vain"}},
		{"waited while others got it", []simcheck.StreamEvent{delivered, waiting(6, during(0, 2, deliver)), during(9, 1, ack, a, b)}, 2, nil, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			end := simcheck.StreamGroup{Last: entry(test.last, "").ID, Pending: make(map[simcheck.StreamID]int)}
			for id, consumer := range test.pending {
				end.Pending[entry(id, "").ID] = consumer
			}
			steps := append(adds[:len(adds):len(adds)], test.steps...)
			checktest.WantError(t, simcheck.Streams(steps, map[string]simcheck.StreamGroup{"g": end}), test.want...)
		})
	}
}
