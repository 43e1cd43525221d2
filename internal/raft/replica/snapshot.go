package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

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
	// sending holds the index of each snapshot that is being sent, by target.
	sending map[katakv.ReplicaID]katakv.Index
	// catchingUp are the followers that have received a snapshot, and still lack applied entries after it.
	catchingUp []katakv.ReplicaID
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

// take takes a snapshot of the engine when Raft wants to send one to a follower. handleSend hands it on,
// together with the MsgSnap that Raft then creates; the message itself contains only the slots. A quarantined replica
// sends no snapshots.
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

// handleSend hands on a MsgSnap together with the snapshot of the engine that belongs to it.
func (s *Snapshots) handleSend(m *raftpb.Message, out *Output) {
	to := katakv.ReplicaID(m.GetTo())
	if _, busy := s.sending[to]; busy || s.view == nil {
		// A replica that leads again may not know that an earlier stream of its own is still under way. And Raft may
		// repeat the snapshot that it was restored from itself, for which there is no view. Let it try again later.
		s.closeView()
		s.raft.ReportSnapshot(uint64(to), raft.SnapshotFailure)
		return
	}
	s.sending[to] = katakv.Index(m.GetSnapshot().GetMetadata().GetIndex())
	out.Sends = append(out.Sends, SnapshotSend{Shard: s.raft.shard, Message: m, View: s.view})
	s.view = nil
}

// Sent reports the end of a stream to a follower, and whether the follower has the whole snapshot.
func (s *Snapshots) Sent(to katakv.ReplicaID, ok bool) {
	delete(s.sending, to)
	if !ok {
		s.raft.ReportSnapshot(uint64(to), raft.SnapshotFailure)
		return
	}
	s.raft.ReportSnapshot(uint64(to), raft.SnapshotFinish)
	if !slices.Contains(s.catchingUp, to) {
		s.catchingUp = append(s.catchingUp, to)
	}
}

// neededAfter returns the index after which the receivers of snapshots need the log, at most the applied index. If
// those entries were dropped as soon as a transfer ends, the writes during each transfer could cause the next one.
func (s *Snapshots) neededAfter() katakv.Index {
	applied := s.raft.applied()
	needed := applied
	for _, index := range s.sending {
		needed = min(needed, index)
	}
	s.catchingUp = slices.DeleteFunc(s.catchingUp, func(id katakv.ReplicaID) bool {
		p, _ := s.raft.progress(id)
		has := p.Match
		if p.State == tracker.StateProbe && p.Next > 0 {
			has = p.Next - 1 // the snapshot's index, until the follower has installed it
		}
		if !s.raft.leads || has < s.raft.window.base || katakv.Index(has) >= applied {
			return true
		}
		needed = min(needed, katakv.Index(has))
		return false
	})
	return needed
}

// HoldsView reports whether Raft has taken a snapshot of the engine that is not handed on yet.
func (s *Snapshots) HoldsView() bool { return s.view != nil }

// Received hands over a staged snapshot with the MsgSnap that announced it. The replica owns the installation
// from then on.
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

// install begins to install a snapshot that Raft has accepted. The engine takes it first; only then does the log record
// it.
func (r *Replica) install(m *raftpb.Message, out *Output) {
	invariant.Check(r.Snapshots.received != nil, "%v: raft accepted a snapshot that was not staged", r.raft.shard)
	r.Lease.ResetReadLease()
	r.Snapshots.installing, r.Snapshots.append = true, m
	out.Installs = append(out.Installs, SnapshotInstall{Shard: r.raft.shard, Installation: r.Snapshots.received})
	r.Snapshots.received = nil
}

// SnapshotInstalled must be called when an installation is durable in the engine. The replica then has the state of the
// snapshot, and the log records that.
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
	r.raft.state = machine
	r.setMissEvents()
	r.recordClocks()
	r.raft.window.reset(meta.Applied, meta.AppliedTerm)
	r.raft.window.append(m.GetEntries())
	r.dropProposalsUpTo(meta.Applied, out)
	r.raft.stored.record(m)
	r.raft.stored.commitStale = true
	r.raft.stored.restart = raftlog.SnapshotMark{}
	r.emit(raftlog.Update{
		Shard: r.raft.shard, Replica: r.raft.id,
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
	for p, ok := r.writes.proposals.take(index, 0); ok; p, ok = r.writes.proposals.take(index, 0) {
		out.Completions = p.refuse(err, out.Completions)
	}
}

// Installing reports whether the engine is installing a snapshot.
func (s *Snapshots) Installing() bool { return s.installing }
