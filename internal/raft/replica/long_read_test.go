package replica

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// withLargeHash returns a leader with a hash of two fields, and a read of it that is too large for the core.
func withLargeHash(t *testing.T, now *Time) (*alone, command.Operation) {
	t.Helper()
	a, read := newAlone(t), do("hvals", "h")
	a.cfg.Now, a.raft.state.Memory.BriefBytes, read.Encoding = now, 1000, command.RESP2
	a.submit(do("hset", "h", "large", strings.Repeat("v", 2000), "small", "v"))
	a.sync()
	return a, read
}

func TestLargeReadStopsItsPipeline(t *testing.T) {
	a, read := withLargeHash(t, new(at(0, 0)))
	r := a.submit(do("incr", "n"), read, do("incr", "n"))
	a.sync()
	if got := a.replies(r); got[0].Int != 1 || !got[1].NeedsLongRead() || got[2].Err == nil || got[2].Err.Code != katakv.CodeNoRoom {
		t.Errorf("got %+v", got)
	}
}

func TestLargeReadLeavesTheCoreAfterAnExpiry(t *testing.T) {
	now := at(0, 0)
	a, read := withLargeHash(t, &now)
	a.submit(do("hpexpire", "h", "1000", "fields", "1", "small"))
	a.sync()
	now = at(0.999, 0.999) // the sweep finds nothing, and rests
	a.sync()
	now = at(1, 1)
	r := a.submit(read)
	a.sync()
	if got := a.replies(r)[0]; len(got.Array) != 1 || r.deferrals != 1 || a.counts != 1 {
		t.Errorf("got %d values, %v, after %d deferrals and %d long reads", len(got.Array), got.Err, r.deferrals, a.counts)
	}
}

func TestPassAnswersReadsUpToItsLimit(t *testing.T) {
	a := newAlone(t)
	a.submit(do("set", "k", strings.Repeat("v", maxPassReplyBytes/4)))
	a.sync()
	var out Output
	reads := make([]*Request, 10)
	for i := range reads {
		reads[i] = &Request{Shard: 1, Operations: []command.Operation{do("get", "k")}}
		a.reads.answerRead(read{Request: reads[i]}, &out)
	}
	if len(out.Completions) != 4 || !a.HasWork() {
		t.Fatalf("%d reads were answered in one pass, or the others wait for nothing", len(out.Completions))
	}
	a.pass()
	for _, r := range reads[4:] {
		a.replies(r)
	}
}

func TestSuspendedReadSeesThePresentState(t *testing.T) {
	a, op := withLargeHash(t, new(at(0, 0)))
	r := &Request{Shard: 1, Operations: []command.Operation{op}}
	long := a.reads.longRead(read{Request: r}, Completion{Request: r, Index: a.Applied()})
	long.Suspend()
	a.submit(do("hset", "h", "third", "v"))
	a.sync()
	if a.Snapshots.installing = true; a.ResumeLongRead(long) {
		t.Fatal("resumed while a snapshot is installed")
	}
	if a.Snapshots.installing = false; !a.ResumeLongRead(long) {
		t.Fatal("not resumed")
	}
	if done := long.Answer(func() bool { return true }); len(done.Replies[0].Array) != 3 || done.Index != a.Applied() {
		t.Errorf("got %d values at index %d, want 3 at %d", len(done.Replies[0].Array), done.Index, a.Applied())
	}
}
