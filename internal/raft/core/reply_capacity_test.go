package core_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// The large values that one client reads between its writes are answered a few at a time, and no other client has less
// capacity for them.
func TestLargeRepliesToWritesAreBounded(t *testing.T) {
	const many = 30
	value := make([]byte, 4<<20)
	for name, large := range map[string]func(key []byte) command.Operation{
		"GET":     func(key []byte) command.Operation { return command.New("get", key) },
		"SET GET": func(key []byte) command.Operation { return command.New("set", key, value, []byte("get")) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, 3, 1)
			h.elect()
			leader := h.cores[h.leader(1)]
			submit := func(ops ...command.Operation) *replica.Request {
				r := &replica.Request{Shard: 1, Operations: ops}
				leader.Submit(r)
				return r
			}
			key := h.key(1)
			submit(command.New("set", key, value))
			h.settle()
			h.take(1)
			touch := command.New("incr", []byte("counter"))
			ops := []command.Operation{touch}
			for range many {
				ops = append(ops, large(key))
			}
			greedy, other := submit(ops...), submit(touch, command.New("get", key))
			h.settle()
			for _, d := range h.take(2) {
				if d.Err != nil || len(d.Replies) != len(d.Request.Operations) {
					t.Fatalf("got %d replies, %v", len(d.Replies), d.Err)
				}
				if d.Request == other && d.Replies[1].Kind != command.ReplyBulk {
					t.Errorf("another client's read: %+v", d.Replies[1].Err)
				}
				if d.Request == greedy {
					checkBounded(t, d.Replies[1:])
				}
			}
		})
	}
}

// checkBounded wants values, at least one, and then nothing but katakv.CodeNoRoom.
func checkBounded(t *testing.T, replies []command.Reply) {
	t.Helper()
	total, refused := 0, 0
	for i, r := range replies {
		switch {
		case r.Kind == command.ReplyBulk && refused == 0:
			total += len(r.Bulk)
		case r.Kind == command.ReplyError && r.Err.Code == katakv.CodeNoRoom && i > 0:
			refused++
		default:
			t.Fatalf("reply %d, with %d refused before: kind %d, %v", i, refused, r.Kind, r.Err)
		}
	}
	if total > katakv.MaxReplyBytes || refused == 0 {
		t.Errorf("%d bytes are answered at a time, and %d operations put off", total, refused)
	}
}
