package replica

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// consume returns an XREADGROUP of a consumer that waits for one new entry of the stream s.
func consume(group, consumer string) command.Operation {
	return do("xreadgroup", "GROUP", group, consumer, "COUNT", "1", "BLOCK", "0", "STREAMS", "s", ">")
}

// newGroups returns a leader of a shard with the stream s, which has the groups g and h.
func newGroups(t *testing.T) *alone {
	t.Helper()
	a := newAlone(t)
	a.submit(do("xgroup|create", "s", "g", "0", "MKSTREAM"), do("xgroup|create", "s", "h", "0"))
	a.sync()
	return a
}

func add(id string) command.Operation { return do("xadd", "s", id, "f", "v"+id) }

// TestConsumersAreServedInOrder has consumers of two groups wait. Each group gets an entry once, and the groups do not
// compete.
func TestConsumersAreServedInOrder(t *testing.T) {
	a := newGroups(t)
	first, second, other := a.submit(consume("g", "a")), a.submit(consume("g", "b")), a.submit(consume("h", "a"))
	a.sync()
	a.submit(add("1-0"))
	a.sync()
	a.expect(first, "s 1-0 f v1-0    ")
	a.expect(second, "")
	a.expect(other, "s 1-0 f v1-0    ")
	a.submit(do("set", "x", "y"), add("2-0"))
	a.sync()
	a.expect(second, "s 2-0 f v2-0    ")
	if a.writes.waits.left != 0 {
		t.Errorf("%d requests wait", a.writes.waits.left)
	}
}

// TestConsumersHearThatTheirGroupIsGone has the stream or the group disappear while a consumer waits.
func TestConsumersHearThatTheirGroupIsGone(t *testing.T) {
	for name, tt := range map[string]struct {
		ops  []command.Operation
		want katakv.Code
	}{
		"DEL":            {[]command.Operation{do("del", "s")}, katakv.CodeNoGroup},
		"SET":            {[]command.Operation{do("set", "s", "x")}, katakv.CodeWrongType},
		"XGROUP DESTROY": {[]command.Operation{do("xgroup|destroy", "s", "g")}, katakv.CodeNoGroup},
		"a new type":     {[]command.Operation{do("del", "s"), do("sadd", "s", "x")}, katakv.CodeWrongType},
		"RENAME":         {[]command.Operation{do("xadd", "{s}2", "1-0", "f", "v"), do("rename", "{s}2", "s")}, katakv.CodeNoGroup},
		"FLUSHALL":       {[]command.Operation{keyspace.FlushRange(slot.Range{Last: katakv.SlotCount - 1}, true)}, katakv.CodeNoGroup},
	} {
		a := newGroups(t)
		consumer := a.submit(consume("g", "a"))
		a.sync()
		a.submit(tt.ops...)
		a.sync()
		if got := a.replies(consumer)[0]; got.Kind != command.ReplyError || got.Err.Code != tt.want {
			t.Errorf("%s: got %+v, want %v", name, got, tt.want)
		}
		if a.writes.waits.left != 0 {
			t.Errorf("%s: %d requests wait", name, a.writes.waits.left)
		}
	}
}

// TestConsumersHearThatTheirStreamExpires has nobody write to the shard after the stream has expired.
func TestConsumersHearThatTheirStreamExpires(t *testing.T) {
	a, now := newGroups(t), at(0, 0)
	a.cfg.Now = &now
	a.submit(do("pexpire", "s", "1000"))
	consumer := a.submit(consume("g", "a"))
	a.sync()
	now = at(0.5, 0.5)
	a.sync()
	a.expect(consumer, "")
	now = at(20, 20)
	a.sync()
	if got := a.replies(consumer)[0]; got.Kind != command.ReplyError || got.Err.Code != katakv.CodeNoGroup {
		t.Errorf("got %+v", got)
	}
}

// TestAConsumerGetsNothingTwice has an answer be lost, and the request come again.
func TestAConsumerGetsNothingTwice(t *testing.T) {
	a := newGroups(t)
	first := a.submit(idempotent(consume("g", "a")))
	a.submit(add("1-0"))
	a.sync()
	a.expect(first, "s 1-0 f v1-0    ")
	a.submit(add("2-0"))
	again := a.submit(idempotent(consume("g", "a")))
	a.sync()
	a.expect(again, "s 1-0 f v1-0    ")
}
