package replica

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// await returns a read that waits until a key holds a string.
func await(key string, timeout time.Duration) command.Operation {
	op := do("get", key)
	op.Wait = &command.Wait{Type: command.TypeString, Keys: 1, Blocking: syntax.Blocking{Timeout: timeout}}
	return op
}

func TestWaitingReadsAllGetWhatComes(t *testing.T) {
	a := newAlone(t)
	first, second, other := a.submit(await("k", 0)), a.submit(await("k", 0)), a.submit(await("other", 0))
	a.sync()
	a.submit(do("rpush", "k", "an element"))
	a.submit(do("del", "k"), do("set", "unrelated", "x"))
	a.sync()
	a.expect(first, "")
	a.submit(do("set", "k", "x"))
	a.expect(first, "") // it is not in the log yet
	a.sync()
	a.expect(first, "x")
	a.expect(second, "x")
	a.expect(other, "")
	if a.writes.waits.left != 1 {
		t.Errorf("%d requests wait, want 1", a.writes.waits.left)
	}
}

// TestWaitingReadsMissNoProposal has a read find nothing while the entry with what it waits for is on its way to the
// log.
func TestWaitingReadsMissNoProposal(t *testing.T) {
	a := newAlone(t)
	a.submit(do("set", "k", "x"))
	read := a.submit(await("k", 0))
	a.expect(read, "")
	a.sync()
	a.expect(read, "x")
}

func TestWaitingReadsEnd(t *testing.T) {
	a := newAlone(t)
	now := &Time{Monotonic: time.Hour}
	a.cfg.Now = now
	soon, late, gone := a.submit(await("k", time.Second)), a.submit(await("k", 2*time.Second)), a.submit(await("k", 0))
	a.sync()
	a.Cancel(gone)
	now.Monotonic += time.Second
	a.Tick()
	a.sync()
	a.expect(soon, "nil")
	a.expect(late, "")
	a.expect(gone, katakv.CodeClusterDown.String())
	var out Output
	a.Close(&out)
	if len(out.Completions) != 1 || out.Completions[0].Request != late || out.Completions[0].Err.Code != katakv.CodeNotLeader {
		t.Errorf("got %+v", out.Completions)
	}
}

// TestAWaitingReadIsCancelledWhileItIsRead has a client go before the leader knows whether its read finds anything.
func TestAWaitingReadIsCancelledWhileItIsRead(t *testing.T) {
	a := newAlone(t)
	gone := &Request{Shard: 1, Operations: []command.Operation{await("k", 0)}}
	a.Submit(gone, &Output{})
	a.Cancel(gone)
	a.sync()
	if a.expect(gone, "nil"); a.writes.waits.left != 0 {
		t.Errorf("%d requests wait", a.writes.waits.left)
	}
}

// TestAWaitingReadOutlivesItsStream has a string take the place of the stream for a while, in the same entry as a new
// entry of the stream, so that the read finds the string.
func TestAWaitingReadOutlivesItsStream(t *testing.T) {
	a := newAlone(t)
	wait := do("xread", "BLOCK", "0", "STREAMS", "s", "0")
	read := a.submit(wait)
	a.sync()
	a.submit(do("xadd", "s", "1-0", "f", "v"))
	a.submit(do("del", "s"), do("set", "s", "x"))
	a.sync()
	a.expect(read, "")
	a.submit(do("del", "s"), do("xadd", "s", "2-0", "f", "v"))
	a.sync()
	a.expect(read, "s 2-0 f v    ")
	a.submit(do("set", "s", "x"))
	a.sync()
	refused := a.submit(wait)
	a.sync()
	if !a.replies(refused)[0].WrongType() {
		t.Error("a read may begin to wait although there is a string")
	}
}

// TestWaitingReadsAreWokenForEntries has commands change a stream. Only a new last id, or another stream, may have the reads that wait for it
// be read again.
func TestWaitingReadsAreWokenForEntries(t *testing.T) {
	a := newGroups(t)
	a.submit(add("1-0"), add("2-0"), consume("g", "a"))
	read := a.submit(do("xread", "BLOCK", "0", "STREAMS", "s", "2-0"))
	a.sync()
	for _, tt := range []struct {
		ops   []command.Operation
		woken bool
	}{
		{[]command.Operation{do("xack", "s", "g", "1-0")}, false},
		{[]command.Operation{consume("g", "a")}, false},
		{[]command.Operation{do("xdel", "s", "2-0")}, false},
		{[]command.Operation{do("xgroup|destroy", "s", "g")}, false},
		{[]command.Operation{do("del", "s"), add("2-0")}, true},
		{[]command.Operation{do("del", "s")}, false},
		{[]command.Operation{add("1-0")}, true},
	} {
		before := read.wait
		a.submit(tt.ops...)
		a.sync()
		if a.expect(read, ""); (read.wait != before) != tt.woken {
			t.Errorf("%q: read again: %v, want %v", tt.ops[0].Args, read.wait != before, tt.woken)
		}
	}
	a.submit(add("3-0"), do("xdel", "s", "1-0"))
	a.sync()
	a.expect(read, "s 3-0 f v3-0    ")
}

// TestWaitingReadsLeaveWithTheLeadership has a read be confirmed when the leader steps down, before it could be answered.
func TestWaitingReadsLeaveWithTheLeadership(t *testing.T) {
	waits, other := &Request{Operations: []command.Operation{await("k", 0)}}, &Request{Operations: []command.Operation{do("get", "k")}}
	r := reads{confirmed: []confirmedRead{{index: 9, reads: []read{{Request: waits}, {Request: other}}}}}
	if lost := r.leaderLost(); len(lost) != 1 || lost[0].Request != waits {
		t.Errorf("got %d reads, want the one that waits", len(lost))
	}
}
