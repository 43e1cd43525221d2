package core_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/retained/retainedtest"
	"github.com/katakv/katakv/internal/store/command"
)

// retentionWindow holds about 20 of a catchUp's writes.
const retentionWindow = 2 * 20 * catchUpValueBytes // the meta shard has the other half

// limitedDisk implements [core.RetentionDisk].
type limitedDisk struct {
	retainedtest.Disk
	limits   core.RetentionLimits
	warnings []string
}

func (d *limitedDisk) Limits() core.RetentionLimits { return d.limits }

// retaining is a catchUp whose nodes retain log entries, and whose follower has just become unreachable.
type retaining struct {
	*catchUp
	disks [3]limitedDisk
}

func newRetaining(t *testing.T, limits core.RetentionLimits) *retaining {
	t.Helper()
	r := &retaining{}
	r.catchUp = newCatchUp(t, 1, retentionWindow, func(cfg *core.Config) {
		d := &r.disks[cfg.Self-1]
		d.limits, cfg.Retention = limits, d
		cfg.Warn = func(message string) { d.warnings = append(d.warnings, message) }
	})
	r.cores[r.leader].Suspect(r.m.Nodes[r.behind].ID)
	return r
}

var ampleRetention = core.RetentionLimits{Bytes: 1 << 30, SpeculativeBytes: 1 << 30}

// miss writes values that never reach the follower.
func (r *retaining) miss(writes int) {
	for range writes {
		r.write(1)
		r.cores[r.other].Tick()
	}
	r.queued, r.sent = nil, 0
}

func (r *retaining) reconnect() {
	r.cores[r.leader].PeerUnreachable(r.m.Nodes[r.behind].ID)
	r.cores[r.leader].ClearSuspicion(r.m.Nodes[r.behind].ID)
}

func (r *retaining) wantNoFiles() {
	r.t.Helper()
	for i := range r.disks {
		if got := r.disks[i].Bytes(); got > 0 {
			r.t.Errorf("node %d retains %d bytes, want none", i+1, got)
		}
	}
}

func (r *retaining) wantWarning(text string) {
	r.t.Helper()
	got := r.disks[r.leader].warnings
	if len(got) != 1 || !strings.Contains(got[0], text) {
		r.t.Errorf("got the warnings %q, want one with %q", got, text)
	}
}

func TestFollowerGetsOnlyWhatItHasMissed(t *testing.T) {
	const writes = 500
	r := newRetaining(t, ampleRetention)
	r.miss(writes)
	if got := r.status(r.leader).WindowBytes; got > retentionWindow {
		t.Errorf("the window holds %d bytes, want %d at most", got, retentionWindow)
	}
	r.reconnect()
	r.resume()
	missed := writes * catchUpValueBytes
	if len(r.sends[r.leader]) > 0 || r.sent > missed+missed/20 {
		t.Errorf("sent %d snapshots and %d bytes for %d bytes of values", len(r.sends[r.leader]), r.sent, missed)
	}
	r.wantNoFiles()
}

func TestSuccessorHasRetainedTheSameEntries(t *testing.T) {
	r := newRetaining(t, ampleRetention)
	r.miss(200)
	r.leave(r.leader)
	r.talk(r.leader, r.other)
	if !r.status(r.other).Leads {
		t.Fatal("the leadership has not moved")
	}
	r.leader, r.other = r.other, r.leader
	r.miss(200)
	r.reconnect()
	r.resume()
	if got := len(r.sends[r.leader]); got > 0 {
		t.Errorf("got %d snapshots, want none", got)
	}
	r.wantNoFiles()
}

func TestMemberThatStaysAwayCannotFillTheDisk(t *testing.T) {
	const limit = 100 * catchUpValueBytes
	for warning, limits := range map[string]core.RetentionLimits{
		"too little free space": {Bytes: limit, SpeculativeBytes: 1 << 30},
		"unreachable":           {Bytes: 1 << 30, SpeculativeBytes: limit},
	} {
		t.Run(warning, func(t *testing.T) {
			r := newRetaining(t, limits)
			most := 0
			for range 500 {
				r.miss(1)
				most = max(most, r.disks[r.leader].Bytes(), r.disks[r.other].Bytes())
			}
			if most == 0 || most > limit+retentionWindow {
				t.Errorf("a node retained %d bytes, want about %d", most, limit)
			}
			r.wantNoFiles()
			r.wantWarning(warning)
		})
	}
}

func TestRetainedEntriesYieldToOtherFiles(t *testing.T) {
	r := newRetaining(t, ampleRetention)
	r.miss(200)
	for i, c := range r.cores {
		r.disks[i].limits.Bytes = 1
		c.Tick()
	}
	r.run()
	r.wantNoFiles()
}

func TestFailedWriteOnlyCostsASnapshot(t *testing.T) {
	r := newRetaining(t, ampleRetention)
	r.miss(100)
	r.disks[r.leader].WriteError = errors.New("input/output error")
	r.miss(100)
	r.wantWarning("input/output error")
	r.reconnect()
	r.everybodyTalks()
	if got := len(r.sends[r.leader]); got != 1 {
		t.Errorf("got %d snapshots, want 1", got)
	}
	r.wantNoFiles()
}

func TestWindowIsBoundedWhileTheDiskHangs(t *testing.T) {
	r := newRetaining(t, ampleRetention)
	const limit = 3*retentionWindow + 16<<20
	r.holdJobs = true
	for range limit / catchUpValueBytes {
		r.miss(1)
		if got := r.status(r.leader).WindowBytes; got > limit {
			t.Fatalf("the window holds %d bytes, want %d at most", got, limit)
		}
	}
	r.wantWarning("too slow")
	r.holdJobs = false
	r.releaseDisks()
	r.wantNoFiles()
}

func TestLargeEntriesDoNotCountAsASlowDisk(t *testing.T) {
	r := newRetaining(t, ampleRetention)
	r.holdJobs = true
	for range 10 {
		set := command.New("set", r.key(1), make([]byte, 1<<20))
		r.cores[r.leader].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{set}})
		r.miss(1)
	}
	r.holdJobs = false
	r.releaseDisks()
	r.reconnect()
	r.resume()
	if got := len(r.sends[r.leader]); got > 0 {
		t.Errorf("got %d snapshots, want none", got)
	}
}

func TestDestroyedReplicaLeavesNoFiles(t *testing.T) {
	for _, duringJob := range []bool{false, true} {
		r := newRetaining(t, ampleRetention)
		r.miss(100)
		r.holdJobs = duringJob
		r.miss(20)
		r.holdJobs = false
		r.dropReplica(r.leader, 1)
		r.dropReplica(r.other, 1)
		r.settle()
		r.releaseDisks()
		r.wantNoFiles()
	}
}

// The writes during the transfer of a snapshot exceed the window, and the limit for unreachable members. The follower
// still needs no second snapshot.
func TestLogIsKeptUntilTheReceiverOfASnapshotHasCaughtUp(t *testing.T) {
	r := newRetaining(t, core.RetentionLimits{Bytes: 1 << 30, SpeculativeBytes: 1})
	r.miss(60)
	r.reconnect()
	r.everybodyTalks()
	if got := len(r.sends[r.leader]); got != 1 {
		t.Fatalf("got %d snapshots, want 1", got)
	}
	snapshot := r.snapshot(1, r.leader, r.behind, katakv.Term(r.sends[r.leader][0].Message.GetTerm()))
	defer snapshot.View.Close()
	r.write(500)
	if got := r.status(r.leader).CatchUp.LogBytes; got < 500*catchUpValueBytes || got > 550*catchUpValueBytes {
		t.Errorf("the follower is said to need %d bytes after its snapshot, want those of 500 writes", got)
	}
	r.streamTo(r.leader, snapshot)
	r.run()
	r.resume()
	if got := len(r.sends[r.leader]); got != 1 {
		t.Errorf("got %d snapshots, want 1", got)
	}
	r.wantNoFiles()
}

// The preferred leader may have restarted, and would then have to send a snapshot.
func TestLeadershipReturnsOnlyAfterACopy(t *testing.T) {
	r := newRetaining(t, ampleRetention)
	preferred := r.leader
	r.cores[preferred].SetStalled(true)
	r.write(1)
	r.cores[preferred].SetStalled(false)
	r.leader, r.other = r.other, r.leader
	r.write(100) // the follower is not suspected, but slow
	if !r.status(r.leader).Leads {
		t.Fatal("the leadership has moved during the copy")
	}
}
