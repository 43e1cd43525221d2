package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/katakv/katakv"
)

// Applying an entry with a million effects takes a second or more, and all followers do it at the same time. Their
// leader must not treat that as the loss of its quorum.

const (
	// largeEntryBytes is the size from which an entry may have 100,000 effects.
	largeEntryBytes = 2 << 20

	// BusyGrace is for how long a core may be silent after it has called [Config.Busy]. After that it counts as hung,
	// and another leader is better.
	BusyGrace = katakv.DefaultRequestTimeout
)

// largeEntry is the last large entry that this replica has applied, and the end of its grace period.
type largeEntry struct {
	index uint64
	until time.Duration
}

// reportBusy reports large work. Sorting, encoding or applying an entry of entryBytes is one step, which cannot report
// its progress, so the grace period grows by a second for each largeEntryBytes.
func (c *Config) reportBusy(entryBytes int) {
	if c.Busy != nil {
		c.Busy(BusyGrace + time.Duration(entryBytes/largeEntryBytes)*time.Second)
	}
}

// markBusyIfLarge must be called before an entry is applied. A large entry starts a grace period, in which neither this
// core nor its followers count as hung.
func (r *Replica) markBusyIfLarge(e *raftpb.Entry) {
	if len(e.GetData()) >= largeEntryBytes && r.cfg.Busy != nil {
		r.cfg.reportBusy(len(e.GetData()))
		r.committed.large = largeEntry{e.GetIndex(), r.cfg.now().Monotonic + BusyGrace}
	}
}

// excuseFollowers keeps Raft's quorum check from deposing a leader whose followers are silent only because they are
// applying a large entry, or their nodes report other large work. It fakes a heartbeat response from each such follower
// whose node still answers probes.
func (r *Replica) excuseFollowers() {
	large := r.committed.large
	applying := r.cfg.now().Monotonic < large.until
	busy := func(id uint64) bool { return r.cfg.Grants.Busy(katakv.ReplicaID(id)) }
	if !r.raft.leads || !applying && !slices.ContainsFunc(r.raft.voters(), busy) {
		return
	}
	var excused []uint64
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if !p.RecentActive && (applying && p.Match >= large.index || busy(id)) && !r.cfg.silent(katakv.ReplicaID(id)) {
			excused = append(excused, id)
		}
	})
	for _, id := range excused {
		r.raft.imitateHeartbeatResponse(id)
	}
}

// Proposed counts the entries that several leaders propose, and their memory until they are applied. Leaders only add.
type Proposed struct {
	Entries uint64
	Bytes   int
}

// countProposed follows the evaluation of an entry. before is the memory of the unapplied entries without it.
func (w *writePath) countProposed(before int) {
	all := w.cfg.Proposed
	if all != nil {
		all.Entries++
		all.Bytes += w.evaluator.UnappliedMemory() - before
		w.lastProposal = all.Entries
	}
}

// LastProposal returns [Proposed.Entries] as it was after this replica's last entry.
func (r *Replica) LastProposal() uint64 { return r.writes.lastProposal }

// UnappliedMemory returns this replica's part of [Proposed.Bytes] that is not applied yet. It is zero for a leader that
// does not hear a majority, which must not make other shards wait.
func (r *Replica) UnappliedMemory() int {
	if r.writes.evaluator == nil || !r.raft.hearsMajority(r.cfg.silent) {
		return 0
	}
	return r.writes.evaluator.UnappliedMemory()
}
