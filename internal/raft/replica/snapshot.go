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

// Snapshots tracks the Raft snapshots that a replica sends and receives.
type Snapshots struct {
	cfg     *Config
	raft    *raftNode
	members *membership

	// view is the snapshot of the engine for the Raft snapshot that Raft asked for in this pass.
	view engine.Snapshot
	// sending has the followers to which a snapshot is being sent.
	sending map[katakv.ReplicaID]bool
	// received is a snapshot that Raft has not accepted yet.
	received Installation
	// installing is set while the engine installs a snapshot. Raft's Ready waits meanwhile, and append is the storage
	// append to log afterwards.
	installing bool
	append     *raftpb.Message
}

// closeView closes the view if it is not to be sent.
func (s *Snapshots) closeView() {
	if s.view != nil {
		_ = s.view.Close() // the snapshot is only read, so an error loses nothing
		s.view = nil
	}
}

// drop aborts the received snapshot, if there is one.
func (s *Snapshots) drop() {
	if s.received != nil {
		s.received.Abort()
		s.received = nil
	}
}

// take is called by Raft when a follower needs a snapshot. It opens an engine snapshot, which handleSend later pairs
// with the MsgSnap that Raft creates. The data is streamed separately, so the message itself contains only the slots.
// Raft is asked to retry later if the replica is quarantined, too many snapshots are being sent, or the engine's state
// is too old.
func (s *Snapshots) take() (*raftpb.Snapshot, error) {
	if s.raft.quarantined || s.view != nil || (s.cfg.MaySnapshot != nil && !s.cfg.MaySnapshot()) {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	view := s.cfg.Engine.NewSnapshot()
	meta, err := layout.ReadMeta(view, s.raft.shard)
	// Never send a state from before the last change of members: a replica that this change added would refuse it.
	if err != nil || meta.Replica != s.raft.id || uint64(meta.Applied) < s.raft.window.base ||
		meta.Applied < s.members.changed {
		_ = view.Close()
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	s.view = view
	return &raftpb.Snapshot{Data: layout.AppendSlots(nil, meta.Slots), Metadata: &raftpb.SnapshotMetadata{
		ConfState: meta.ConfState,
		Index:     new(uint64(meta.Applied)),
		Term:      new(uint64(meta.AppliedTerm)),
	}}, nil
}

// handleSend pairs Raft's MsgSnap with the engine snapshot that was opened for it, and adds both to out, so that the
// node streams the shard's state to the follower.
func (s *Snapshots) handleSend(m *raftpb.Message, out *Output) {
	to := katakv.ReplicaID(m.GetTo())
	if s.sending[to] || s.view == nil {
		// A replica that leads again may not know that an earlier stream of its own is still under way. And Raft may
		// repeat the snapshot that it was restored from itself, for which there is no view. Let it try again later.
		s.closeView()
		s.raft.ReportSnapshot(uint64(to), raft.SnapshotFailure)
		return
	}
	s.sending[to] = true
	out.Sends = append(out.Sends, SnapshotSend{Shard: s.raft.shard, Message: m, View: s.view})
	s.view = nil
}

// Sent reports to Raft that a snapshot stream to a follower has ended; ok is true if the follower has the whole
// snapshot.
func (s *Snapshots) Sent(to katakv.ReplicaID, ok bool) {
	delete(s.sending, to)
	if !ok {
		s.raft.ReportSnapshot(uint64(to), raft.SnapshotFailure)
		return
	}
	s.raft.ReportSnapshot(uint64(to), raft.SnapshotFinish)
}

// HoldsView reports whether Raft has taken a snapshot of the engine that is not handed on yet.
func (s *Snapshots) HoldsView() bool { return s.view != nil }

// Received offers Raft a snapshot that was received and staged on disk, with the MsgSnap that announced it. The replica
// owns staged from then on, and aborts it if it cannot be used.
func (s *Snapshots) Received(m *raftpb.Message, staged Installation) {
	// Of several snapshots between two passes, keep only the first: Raft may have accepted that one, and then need no
	// other once it has the entries that follow. If Raft has not, the leader sends another.
	if s.installing || s.received != nil || m.GetTo() != uint64(s.raft.id) {
		staged.Abort()
		return
	}
	s.received = staged
	s.raft.step(m)
}

// DropUnaccepted aborts a received snapshot that Raft has not accepted, because it was older than the state here. Call
// it after Collect.
func (s *Snapshots) DropUnaccepted() {
	if !s.installing {
		s.drop()
	}
}

// install asks the node to install a snapshot that Raft has accepted, and suspends the replica until SnapshotInstalled.
// m is Raft's storage append for the snapshot. It is logged only afterwards, so that a crash cannot leave a log that
// begins beyond the engine's state.
func (r *Replica) install(m *raftpb.Message, out *Output) {
	invariant.Check(r.Snapshots.received != nil, "%v: raft accepted a snapshot that was not staged", r.raft.shard)
	r.Lease.ResetReadLease()
	r.Snapshots.installing, r.Snapshots.append = true, m
	out.Installs = append(out.Installs, SnapshotInstall{Shard: r.raft.shard, Installation: r.Snapshots.received})
	r.Snapshots.received = nil
}

// SnapshotInstalled must be called when a received Raft snapshot is durable in the engine. The replica reloads its
// state, restarts its log at the snapshot's index, and logs that. The leader gets its acknowledgement once that log
// update is synced.
func (r *Replica) SnapshotInstalled(out *Output) error {
	invariant.Check(r.Snapshots.installing, "%v: no snapshot is being installed", r.raft.shard)
	m := r.Snapshots.append
	r.Snapshots.installing, r.Snapshots.append = false, nil
	machine, err := kv.Open(r.cfg.Engine, r.raft.shard)
	if err != nil {
		return fmt.Errorf("open %v after its snapshot: %w", r.raft.shard, err)
	}
	meta, want := machine.Meta(), m.GetSnapshot().GetMetadata()
	invariant.Check(uint64(meta.Applied) == want.GetIndex() && uint64(meta.AppliedTerm) == want.GetTerm(),
		"%v: the snapshot announced (%d, %d) and holds (%d, %d)",
		r.raft.shard, want.GetIndex(), want.GetTerm(), meta.Applied, meta.AppliedTerm)
	r.raft.state, machine.Memory, machine.Accesses = machine, r.cfg.CommandMemory, r.cfg.Accesses
	machine.Subscribers = r.cfg.Subscribers
	r.configureReads() // the state is new
	r.recordClocks()
	r.raft.window.reset(meta.Applied, meta.AppliedTerm)
	r.raft.window.append(m.GetEntries())
	r.dropProposalsUpTo(meta.Applied, out)
	r.raft.stored.record(m)
	// The update below carries the hard state. Its snapshot mark replaces one that may be pending since startup.
	r.raft.stored.commitStale = true
	r.raft.stored.restart = raftlog.SnapshotMark{}
	r.emit(raftlog.Update{
		Shard: r.raft.shard, Replica: r.raft.id,
		Snapshot: raftlog.SnapshotMark{Index: meta.Applied, Term: meta.AppliedTerm},
		Entries:  m.GetEntries(),
	}, m.GetResponses(), out)
	return nil
}

// dropProposalsUpTo fails this former leader's proposals up to the index of an installed snapshot. Their outcome is
// unknown, since a snapshot does not show which entries it contains.
func (r *Replica) dropProposalsUpTo(index katakv.Index, out *Output) {
	err := katakv.Errorf(katakv.CodeUnknown,
		"leadership was lost and a snapshot covers the write; "+
			"it may or may not have taken effect: read before you retry")
	for p, ok := r.writes.proposals.take(index, 0); ok; p, ok = r.writes.proposals.take(index, 0) {
		out.Completions = p.refuse(err, out.Completions)
	}
}

// Installing reports whether the engine is installing a snapshot.
func (s *Snapshots) Installing() bool { return s.installing }
