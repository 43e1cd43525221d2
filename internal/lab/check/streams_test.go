package check_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/checktest"
)

// entry returns an entry whose value is a letter.
func entry(id int, value string) check.StreamEntry {
	return check.StreamEntry{ID: check.StreamID{Ms: uint64(id)}, Value: value}
}

// during returns a step that is sent at a time and answered one later.
func during(at int, client int, step check.StreamStep, entries ...check.StreamEntry) check.StreamEvent {
	h := check.StreamEvent{
		Client: client, Step: step, Call: time.Duration(at), Return: time.Duration(at + 1),
		Outcome: katakv.OutcomeApplied, Entries: entries,
	}
	if step >= check.DeliverEntries {
		h.Group = "g"
	}
	return h
}

func behind(id int, h check.StreamEvent) check.StreamEvent {
	h.ID.Ms = uint64(id)
	return h
}

func waiting(until int, h check.StreamEvent) check.StreamEvent {
	h.Return, h.Until = time.Duration(until+1), time.Duration(until)
	return h
}

func unanswered(h check.StreamEvent) check.StreamEvent {
	h.Outcome, h.Return, h.Entries = katakv.OutcomeUnknown, check.Never, nil
	return h
}

func TestStreams(t *testing.T) {
	const add, trim, read = check.AddEntry, check.TrimEntries, check.ReadEntries
	a, b, c := entry(1, "a"), entry(2, "b"), entry(3, "c")
	adds := []check.StreamEvent{during(1, 0, add, a), during(3, 0, add, b), during(5, 0, add, c)}
	maybe := during(1, 0, add, entry(0, "a"))
	maybe.Outcome, maybe.Return = katakv.OutcomeUnknown, check.Never
	refused := during(1, 0, add, entry(0, "a"))
	refused.Outcome = katakv.OutcomeNotApplied
	limited, unread := during(7, 1, read, a), during(7, 1, read)
	limited.Limited, unread.Unread = true, true
	for _, test := range []struct {
		name  string
		steps []check.StreamEvent // after adds, unless they begin with an addition
		want  []string
	}{
		{"all", []check.StreamEvent{during(7, 1, read, a, b, c), behind(2, during(7, 1, read, c))}, nil},
		{"some", []check.StreamEvent{limited, behind(1, during(9, 1, read, b, c))}, nil},
		{"one too late", []check.StreamEvent{during(5, 1, read, a, b)}, nil},
		{"lost at the end", []check.StreamEvent{during(7, 1, read, a, b)}, []string{"is missing"}},
		{"a gap", []check.StreamEvent{during(5, 1, read, a, c)}, []string{"is missing"}},
		{"out of order", []check.StreamEvent{during(7, 1, read, a, c, b)}, []string{"out of order"}},
		{"again", []check.StreamEvent{behind(1, during(7, 1, read, a, b, c))}, []string{"out of order"}},
		{"in vain", []check.StreamEvent{during(7, 1, read)}, []string{"is missing"}},
		{"without a leader", []check.StreamEvent{unread}, nil},
		{"waited in vain", []check.StreamEvent{behind(2, waiting(7, during(4, 1, read)))}, []string{"is missing"}},
		{"waited until just before", []check.StreamEvent{behind(2, waiting(6, during(4, 1, read)))}, nil},
		{"trimmed", []check.StreamEvent{behind(3, during(7, 1, trim)), during(9, 1, read, c)}, nil},
		{"trimmed meanwhile", []check.StreamEvent{behind(3, during(7, 1, trim)), during(7, 1, read, a, b, c)}, nil},
		{"trimmed too much", []check.StreamEvent{behind(2, during(7, 1, trim)), during(9, 1, read, c)}, []string{"is missing"}},
		{"trimmed, but there", []check.StreamEvent{behind(2, during(7, 1, trim)), during(9, 1, read, a, b, c)}, []string{"trimmed below"}},
		{"from nowhere", []check.StreamEvent{during(7, 1, read, a, b, c, entry(4, "d"))}, []string{"from nowhere"}},
		{"another id", []check.StreamEvent{during(7, 1, read, a, b, c, entry(4, "a"))}, []string{"has the ids"}},
		{"ids go back", []check.StreamEvent{during(1, 0, add, b), during(3, 0, add, a)}, []string{"ids go back"}},
		{"ids of one moment", []check.StreamEvent{during(1, 0, add, b), during(2, 0, add, a)}, nil},
		{"an id twice", []check.StreamEvent{during(1, 0, add, a), during(1, 0, add, entry(1, "b"))}, []string{"one id"}},
		{"perhaps added", []check.StreamEvent{maybe, during(3, 1, read), during(5, 1, read, a)}, nil},
		{"refused, but there", []check.StreamEvent{refused, during(3, 1, read, a)}, []string{"from nowhere"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			steps := test.steps
			if steps[0].Step != add {
				steps = append(adds[:len(adds):len(adds)], steps...)
			}
			checktest.WantError(t, check.Streams(steps, nil), test.want...)
		})
	}
}

func TestStreamGroups(t *testing.T) {
	const deliver, claim, list, ack = check.DeliverEntries, check.ClaimEntries, check.ListPending, check.AckEntries
	a, b := entry(1, "a"), entry(2, "b")
	adds := []check.StreamEvent{during(1, 0, check.AddEntry, a), during(3, 0, check.AddEntry, b)}
	delivered := during(5, 1, deliver, a, b)
	one, two := map[int]int{1: 1}, map[int]int{1: 2}
	for _, test := range []struct {
		name    string
		steps   []check.StreamEvent
		last    int
		pending map[int]int // consumers by id
		want    []string
	}{
		{"not delivered", nil, 0, nil, nil},
		{"acknowledged", []check.StreamEvent{delivered, during(7, 1, ack, a, b)}, 2, nil, nil},
		{"pending", []check.StreamEvent{delivered, during(7, 1, ack, b)}, 2, one, nil},
		{"lost", []check.StreamEvent{delivered, during(7, 1, ack, b)}, 2, nil, []string{"lost an entry"}},
		{"perhaps acknowledged", []check.StreamEvent{delivered, during(7, 1, ack, b), {
			Client: 1, Step: ack, Group: "g", Call: 9, Return: check.Never, Outcome: katakv.OutcomeUnknown, Entries: []check.StreamEntry{a},
		}}, 2, nil, nil},
		{"trimmed", []check.StreamEvent{during(5, 0, check.TrimEntries), behind(2, during(5, 0, check.TrimEntries)), during(7, 1, deliver, b), during(9, 1, ack, b)}, 2, nil, nil},
		{"twice", []check.StreamEvent{delivered, during(7, 2, deliver, b), during(9, 1, ack, a, b)}, 2, nil, []string{"delivered twice"}},
		{"gone back", []check.StreamEvent{delivered, during(7, 1, ack, a, b)}, 1, nil, []string{"has gone back"}},
		{"acknowledged, but pending", []check.StreamEvent{delivered, during(7, 1, ack, a, b)}, 2, one, []string{"comes back"}},
		{"acknowledged, but claimed", []check.StreamEvent{delivered, during(7, 1, ack, a, b), during(9, 2, claim, a)}, 2, nil, []string{"comes back"}},
		{"claimed", []check.StreamEvent{delivered, during(7, 2, claim, a), during(9, 2, list, a), during(9, 1, ack, b)}, 2, two, nil},
		{"claimed, but still there", []check.StreamEvent{delivered, during(7, 2, claim, a), during(9, 1, list, a), during(9, 1, ack, b)}, 2, two, []string{"has two consumers"}},
		{"with somebody else", []check.StreamEvent{delivered, during(7, 1, ack, b)}, 2, two, []string{"has two consumers"}},
		{"perhaps claimed", []check.StreamEvent{delivered, during(7, 1, ack, b), unanswered(during(7, 2, claim))}, 2, two, nil},
		{"waited in vain", []check.StreamEvent{waiting(5, during(0, 2, deliver)), during(7, 1, deliver, a, b), during(9, 1, ack, a, b)}, 2, nil, []string{"waited in vain"}},
		{"waited while others got it", []check.StreamEvent{delivered, waiting(6, during(0, 2, deliver)), during(9, 1, ack, a, b)}, 2, nil, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			end := check.StreamGroup{Last: entry(test.last, "").ID, Pending: make(map[check.StreamID]int)}
			for id, consumer := range test.pending {
				end.Pending[entry(id, "").ID] = consumer
			}
			steps := append(adds[:len(adds):len(adds)], test.steps...)
			checktest.WantError(t, check.Streams(steps, map[string]check.StreamGroup{"g": end}), test.want...)
		})
	}
}
