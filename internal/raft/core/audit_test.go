package core_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// carryAudits computes checksums at once, and collects what comes of them.
func (h *harness) carryAudits(i int, fx *core.Effects) {
	h.t.Helper()
	for _, a := range fx.Audits {
		sum, at, err := snapshot.Checksum(a.View, a.Shard)
		if err != nil {
			h.t.Fatal(err)
		}
		if at != a.Index {
			h.t.Fatalf("the view for an audit at %d holds the state at %d", a.Index, at)
		}
		if err := a.View.Close(); err != nil {
			h.t.Fatal(err)
		}
		h.cores[i].Audited(a.Shard, a.Index, internode.AuditSum{Replica: a.Replica, Sum: sum})
	}
	h.verdicts = append(h.verdicts, fx.Verdicts...)
	h.findings = append(h.findings, fx.Findings...)
}

// quiet is a key that is written once: the next write would make up for any damage to it.
const quiet = "quiet"

// damage changes the record under the quiet key, on one node, past its core.
func (h *harness) damage(i int, value byte) {
	h.t.Helper()
	e := h.engines[i]
	b := e.NewBatch()
	err := e.Scan(engine.Span{Start: []byte{'k'}, End: []byte{'l'}}, func(at, data []byte) bool {
		if !bytes.HasSuffix(at, []byte(quiet)) {
			return true
		}
		changed := slices.Clone(data)
		changed[len(changed)-1] = value
		b.Set(at, changed)
		return false
	})
	if err != nil || b.Empty() {
		h.t.Fatalf("found nothing to damage: %v", err)
	}
	if err := e.Commit(b); err != nil {
		h.t.Fatal(err)
	}
}

// audit writes in one entry with the mark and behind it, so that the state goes on at once, and returns the report.
func (h *harness) audit(shard katakv.ShardID) internode.AuditReport {
	h.t.Helper()
	leader := h.cores[h.led(shard)]
	h.verdicts, h.findings = nil, nil
	leader.Submit(&replica.Request{Shard: shard, Operations: []command.Operation{internode.AskAudit(shard)}})
	leader.Submit(h.request(shard, "incr"))
	h.settle()
	leader.Submit(h.request(shard, "incr"))
	h.settle()
	h.ticks(20) // followers apply lazily
	h.take(3)
	leader.Submit(&replica.Request{Shard: shard, Operations: []command.Operation{internode.AskAuditReport(shard)}})
	h.settle()
	report, err := internode.DecodeAuditReport(&h.take(1)[0].Replies[0])
	if err != nil {
		h.t.Fatal(err)
	}
	return report
}

// replicaOn returns the id of a core's replica.
func (h *harness) replicaOn(i int, shard katakv.ShardID) katakv.ReplicaID {
	r, _ := h.m.Shard(shard).ReplicaOn(katakv.NodeID(i + 1))
	return r.ID
}

func newAuditHarness(t *testing.T) *harness {
	t.Helper()
	h := newHarness(t, 3, 1)
	h.elect()
	h.cores[h.leader(1)].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{command.New("incr", []byte(quiet))}})
	h.settle()
	h.ticks(20)
	h.take(1)
	return h
}

func TestAuditFindsNothingWhereNothingDiffers(t *testing.T) {
	h := newAuditHarness(t)
	report := h.audit(1)
	if v := report.Verdict(); !v.Complete || len(v.Differ) > 0 || v.Undecided {
		t.Errorf("got %+v of %+v; want all to agree", v, report)
	}
	if len(h.findings) > 0 {
		t.Errorf("got findings %v; want none", h.findings)
	}
}

func TestAuditFindsWhoDiffersAlsoWhenItLeads(t *testing.T) {
	for damaged := range 3 {
		h := newAuditHarness(t)
		h.damage(damaged, '7')
		h.audit(1)
		want := []katakv.ReplicaID{h.replicaOn(damaged, 1)}
		if len(h.findings) == 0 || !slices.Equal(h.findings[0].RecordAudit.Differ, want) {
			t.Errorf("n%d damaged: got findings %v; want %v to be quarantined", damaged+1, h.findings, want)
		}
		found := len(h.findings)
		h.ticks(50) // the map does not say so yet
		if len(h.findings) == found {
			t.Error("what was found was told once and never again")
		}
	}
}

// The leader's disk is slow: its followers have told of the second audit when it comes to the first.
func TestAuditThatIsOverBeforeTheLeaderBegins(t *testing.T) {
	h := newAuditHarness(t)
	led := h.led(1)
	h.slowDisk = h.m.Nodes[led].ID
	for at := range 30 {
		if at < 2 {
			h.cores[led].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{internode.AskAudit(1)}})
		}
		for i, c := range h.cores {
			c.Tick()
			h.carry(i, h.pass(i))
		}
	}
	h.releaseDisks()
	h.take(2)
	if last := h.verdicts[len(h.verdicts)-1]; !last.Complete || len(last.Differ) > 0 {
		t.Errorf("got %+v; want all to agree", last)
	}
}

func TestAuditWithoutMajorityBlamesNoReplica(t *testing.T) {
	h := newAuditHarness(t)
	h.damage(0, '7')
	h.damage(1, '8')
	h.audit(1)
	if len(h.findings) == 0 || len(h.findings[0].RecordAudit.Differ) > 0 || !h.findings[0].RecordAudit.Undecided {
		t.Errorf("got findings %v; want a warning that names no replica", h.findings)
	}
}

func TestQuarantinedReplicaAnswersNobodyAndHandsOver(t *testing.T) {
	h := newAuditHarness(t)
	damaged := h.led(1)
	h.damage(damaged, '7')
	h.audit(1)
	write := h.request(1, "incr")
	h.cores[damaged].Submit(write) // is in its log, with an answer from its state, when the map comes
	h.holdDisk = true
	h.carry(damaged, h.pass(damaged))
	h.holdDisk = false
	h.change(h.findings[0])
	h.releaseDisks()
	for _, level := range []katakv.Level{katakv.LevelStrong, katakv.LevelEventual} {
		read := h.request(1, "get")
		read.Read = katakv.Consistency{Level: level}
		h.cores[damaged].Submit(read)
	}
	h.settle()
	for _, done := range h.take(3) {
		if done.Err == nil {
			t.Errorf("a quarantined replica answers %+v with %+v", done.Request, done)
		}
		if done.Request == write && done.Err.Code != katakv.CodeUnknown {
			t.Errorf("a write under way is answered with %v; want that nobody knows", done.Err)
		}
	}
	h.await(func() bool { h.ticks(1); return h.led(1) != damaged })
	if h.m.Shard(1).Leader == katakv.NodeID(damaged+1) {
		t.Error("the map still wants it to lead")
	}
}

func TestRebuildOnTheSameNode(t *testing.T) {
	h := newAuditHarness(t)
	h.stream = true
	damaged := (h.led(1) + 1) % 3
	h.damage(damaged, '7')
	h.audit(1)
	h.change(h.findings[0])
	configured := func() katakv.Epoch { return h.m.Shard(1).Configured }
	moves := placement.PlanRebuilds(h.m, &placement.Measurements{})
	if len(moves) != 1 || moves[0].Source != katakv.NodeID(damaged+1) || moves[0].Target != 0 {
		t.Fatalf("got moves %+v; want the replica to be given up", moves)
	}
	h.change(placement.Change{BeginMove: &moves[0]})
	h.await(func() bool { return h.status(1).Configured == configured() })
	h.change(placement.Change{FinishMove: &placement.FinishMove{Shard: 1, Configured: configured()}})
	moves = placement.Plan(h.m)
	if len(moves) != 1 || moves[0].Target != katakv.NodeID(damaged+1) {
		t.Fatalf("got moves %+v; want the replica to be made anew", moves)
	}
	h.change(placement.Change{BeginMove: &moves[0]})
	h.await(func() bool { return len(h.status(1).Ready) == 1 })
	h.change(placement.Change{PromoteMove: &placement.PromoteMove{Shard: 1, Configured: configured()}})
	h.await(func() bool { return h.status(1).Configured == configured() })
	h.change(placement.Change{FinishMove: &placement.FinishMove{Shard: 1, Configured: configured()}})
	report := h.audit(1)
	if v := report.Verdict(); !v.Complete || len(v.Differ) > 0 {
		t.Errorf("after the rebuild: %+v of %+v; want all to agree", v, report)
	}
}
