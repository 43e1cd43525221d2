package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// snapshots are those that this replica sends and receives.
type snapshots struct {
	// view is the snapshot of the engine for the Raft snapshot that Raft asked for in this pass.
	view engine.Snapshot
	// sending holds the index of each snapshot that is being sent, by target.
	sending map[katakv.ReplicaID]katakv.Index
	// received is a snapshot that Raft has not accepted yet.
	received Installation
	// installing is set while the engine installs a snapshot. Raft's Ready waits meanwhile, and append is the storage
	// append to log afterwards.
	installing bool
	append     *raftpb.Message
}

// closeView closes the view if it is not to be sent.
func (s *snapshots) closeView() {
	if s.view != nil {
		_ = s.view.Close() // the snapshot is only read, so an error loses nothing
		s.view = nil
	}
}

// drop aborts the received snapshot, if there is one.
func (s *snapshots) drop() {
	if s.received != nil {
		s.received.Abort()
		s.received = nil
	}
}

// takeSnapshot takes a snapshot of the engine when Raft wants to send one to a follower. handleSend hands it on,
// together with the MsgSnap that Raft then creates; the message itself contains only the slots. A quarantined replica
// sends no snapshots. Nor does takeSnapshot return a state from before the last change of members: a replica that was
// added by that change would refuse it.
func (r *Replica) takeSnapshot() (*raftpb.Snapshot, error) {
	if r.quarantined || r.snapshots.view != nil || (r.cfg.MaySnapshot != nil && !r.cfg.MaySnapshot()) {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	view := r.cfg.Engine.NewSnapshot()
	meta, err := layout.ReadMeta(view, r.shard)
	if err != nil || meta.Replica != r.id || uint64(meta.Applied) < r.window.base || meta.Applied < r.members.changed {
		_ = view.Close()
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	r.snapshots.view = view
	return &raftpb.Snapshot{Data: layout.AppendSlots(nil, meta.Slots), Metadata: &raftpb.SnapshotMetadata{
		ConfState: meta.ConfState,
		Index:     new(uint64(meta.Applied)),
		Term:      new(uint64(meta.AppliedTerm)),
	}}, nil
}

// handleSend hands on a MsgSnap together with the snapshot of the engine that belongs to it.
func (r *Replica) handleSend(m *raftpb.Message, out *Output) {
	to := katakv.ReplicaID(m.GetTo())
	if _, busy := r.snapshots.sending[to]; busy || r.snapshots.view == nil {
		// A replica that leads again may not know that an earlier stream of its own is still under way. And Raft may
		// repeat the snapshot that it was restored from itself, for which there is no view. Let it try again later.
		r.snapshots.closeView()
		r.raft.ReportSnapshot(uint64(to), raft.SnapshotFailure)
		return
	}
	r.snapshots.sending[to] = katakv.Index(m.GetSnapshot().GetMetadata().GetIndex())
	out.Sends = append(out.Sends, SnapshotSend{Shard: r.shard, Message: m, View: r.snapshots.view})
	r.snapshots.view = nil
}

// SnapshotSent reports the end of a stream to a follower, and whether the follower has the whole snapshot.
func (r *Replica) SnapshotSent(to katakv.ReplicaID, ok bool) {
	delete(r.snapshots.sending, to)
	status := raft.SnapshotFinish
	if !ok {
		status = raft.SnapshotFailure
	}
	r.raft.ReportSnapshot(uint64(to), status)
}

// HoldsSnapshot reports whether Raft has taken a snapshot of the engine that is not handed on yet.
func (r *Replica) HoldsSnapshot() bool { return r.snapshots.view != nil }

// SnapshotReceived hands over a staged snapshot with the MsgSnap that announced it. The replica owns the installation
// from then on. Of several between two passes it keeps only the first: Raft may have accepted that one, and then need
// no other once it has the entries that follow. If Raft has not, the leader sends another.
func (r *Replica) SnapshotReceived(m *raftpb.Message, staged Installation) {
	if r.snapshots.installing || r.snapshots.received != nil || m.GetTo() != uint64(r.id) {
		staged.Abort()
		return
	}
	r.snapshots.received = staged
	r.step(m)
}

// DropUnaccepted aborts a received snapshot that Raft has not accepted, because it was older than the state here. Call
// it after Collect.
func (r *Replica) DropUnaccepted() {
	if !r.snapshots.installing {
		r.snapshots.drop()
	}
}

// install begins to install a snapshot that Raft has accepted. The engine takes it first; only then does the log record
// it.
func (r *Replica) install(m *raftpb.Message, out *Output) {
	invariant.Check(r.snapshots.received != nil, "%v: raft accepted a snapshot that was not staged", r.shard)
	r.RenewTicket()
	r.snapshots.installing, r.snapshots.append = true, m
	out.Installs = append(out.Installs, SnapshotInstall{Shard: r.shard, Installation: r.snapshots.received})
	r.snapshots.received = nil
}

// SnapshotInstalled must be called when an installation is durable in the engine. The replica then has the state of the
// snapshot, and the log records that.
func (r *Replica) SnapshotInstalled(out *Output) error {
	invariant.Check(r.snapshots.installing, "%v: no snapshot is being installed", r.shard)
	m := r.snapshots.append
	r.snapshots.installing, r.snapshots.append = false, nil
	machine, err := kv.Open(r.cfg.Engine, r.shard)
	if err != nil {
		return fmt.Errorf("open %v after its snapshot: %w", r.shard, err)
	}
	meta, want := machine.Meta(), m.GetSnapshot().GetMetadata()
	invariant.Check(uint64(meta.Applied) == want.GetIndex() && uint64(meta.AppliedTerm) == want.GetTerm(),
		"%v: the snapshot announced (%d, %d) and holds (%d, %d)",
		r.shard, want.GetIndex(), want.GetTerm(), meta.Applied, meta.AppliedTerm)
	r.state = machine
	r.setMissEvents()
	r.noteClocks()
	r.window.reset(meta.Applied, meta.AppliedTerm)
	r.window.append(m.GetEntries())
	r.dropProposalsUpTo(meta.Applied, out)
	r.stored.note(m)
	r.stored.commitStale = true
	r.stored.restart = raftlog.SnapshotMark{}
	r.emit(raftlog.Update{
		Shard: r.shard, Replica: r.id,
		Snapshot: raftlog.SnapshotMark{Index: meta.Applied, Term: meta.AppliedTerm},
		Entries:  m.GetEntries(),
	}, m.GetResponses(), out)
	return nil
}

// dropProposalsUpTo answers the proposals whose indexes the snapshot covers. Their outcome is unknown, since a snapshot
// does not tell which entries it contains.
func (r *Replica) dropProposalsUpTo(index katakv.Index, out *Output) {
	err := katakv.Errorf(katakv.CodeUnknown,
		"leadership was lost and a snapshot covers the write; "+
			"it may or may not have taken effect: read before you retry")
	for p, ok := r.proposals.take(index, 0); ok; p, ok = r.proposals.take(index, 0) {
		out.Completions = p.refuse(err, out.Completions)
	}
}
