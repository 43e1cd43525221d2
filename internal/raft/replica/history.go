package replica

import (
	"math/bits"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// A shard's leader decides about the shard's history of changes, by entries in the log: it begins and ends the history
// as the cluster map says, deletes what was read, and what is too much. While there is a history, each leader starts a
// timeline: see [kv.Timelines].

// historyKeeper is what a leader knows about the history of changes.
type historyKeeper struct {
	// trim is the index below which the history is to be deleted. There is nothing to delete once the history begins
	// there.
	trim katakv.Index
	// before is the size of what was deleted from the history, as long as this begins at from.
	before uint64
	from   katakv.Index
	// proposed is the index of the last entry about the history that this leader proposed, in that term.
	proposed katakv.Index
	term     katakv.Term
	// started is the last term in which this replica has proposed a timeline, and seed what the ids are made from.
	started katakv.Term
	seed    uint64
}

// SeedTimelines sets the random number from which the ids of this replica's timelines are derived. It must differ at
// each start of the node, also when the node starts from the same disk snapshot again.
func (r *Replica) SeedTimelines(seed uint64) { r.history.seed = seed }

// wantsTimeline reports whether the shard is to have a history, and this leader has yet to start a timeline for it.
func (r *Replica) wantsTimeline() bool {
	target := &r.members.target
	return r.leads && target.HistoryBytes > 0 && target.FeatureLevel >= feature.Level11 &&
		(r.history.started != r.term || !r.state.Meta().History.On())
}

// newTimeline returns the id of the timeline that the next entry starts.
func (r *Replica) newTimeline() katakv.TimelineID {
	id := r.history.seed
	for _, n := range [...]uint64{uint64(r.shard), uint64(r.term), uint64(r.nextIndex())} {
		id = (bits.RotateLeft64(id, 29) ^ n) * 0x9e3779b97f4a7c15 // reversible, so different seeds give different ids
	}
	return katakv.TimelineID(max(id, 1))
}

// keptAfterTrim is the part of the allowed size that is left when a history has become too large. If it was all, each
// further write would need an entry that trims the history.
const keptAfterTrim = 0.75

// HistoryRead reports that everybody has read the shard's history of changes up to an index, exclusively. The leader
// then deletes that part. It costs an entry, so do not call it for every change.
func (r *Replica) HistoryRead(next katakv.Index) error {
	h := r.state.Meta().History
	if !r.leads || !h.On() || next <= max(h.From, r.history.trim) {
		return nil
	}
	first, _, err := history.Kept(r.cfg.Engine, r.shard, h, 0)
	if first != 0 && first < next {
		r.history.trim = min(next, r.Applied()+1)
	}
	return err
}

// wantsHistory reports whether the shard's history differs from what this leader wants, as far as it knows without a
// look at the engine.
func (r *Replica) wantsHistory() bool {
	h, limit := &r.state.Meta().History, r.members.target.HistoryBytes
	switch {
	case limit == 0 && !h.On(), r.members.target.Voters == nil, r.Slots() == nil: // without Voters, the map is unknown
		return false
	case limit == 0:
		return h.Since <= r.members.target.MapEpoch
	default:
		return !h.On() || r.wantsTimeline() ||
			r.history.trim > h.From || r.history.from != h.From || h.Total-r.history.before > limit
	}
}

// mayChangeHistory reports whether this leader should look after the history now.
func (r *Replica) mayChangeHistory() bool {
	return r.leads && r.wantsHistory() && r.current() && !r.proposals.stalled && !r.splitting() &&
		!r.holdsWrites() && r.transferring() == 0 && (r.history.term != r.term || r.Applied() >= r.history.proposed)
}

// proposeHistory proposes the entry that makes the history what it should be, if one is needed. The engine must hold
// everything that is applied.
func (r *Replica) proposeHistory() error {
	if !r.mayChangeHistory() {
		return nil
	}
	meta, limit := r.state.Meta(), r.members.target.HistoryBytes
	if r.wantsTimeline() {
		if r.proposeHistoryEntry(history.TimelineEntry(meta.Slots, r.newTimeline(), r.members.target.MapEpoch)) {
			r.history.started = r.term
		}
		return nil
	}
	h := meta.History
	from := katakv.Index(1) // begins the history
	switch {
	case limit == 0:
		from = 0
	case h.On():
		_, kept, err := history.Kept(r.cfg.Engine, r.shard, h, 0)
		if err != nil {
			return err
		}
		r.history.from, r.history.before = h.From, h.Total-kept
		if from = r.history.trim; kept > limit {
			fits, err := history.Fit(r.cfg.Engine, r.shard, meta, uint64(float64(limit)*keptAfterTrim))
			if err != nil {
				return err
			}
			from = max(from, fits)
		}
		if from <= h.From {
			r.history.before = h.Total - min(kept, limit) // a last entry that is larger stays until the next one
			return nil
		}
	}
	r.proposeHistoryEntry(history.ControlEntry(meta.Slots, from, r.members.target.MapEpoch))
	return nil
}

// proposeHistoryEntry proposes an entry about the history, and reports whether Raft has accepted it.
func (r *Replica) proposeHistoryEntry(data []byte) bool {
	index := r.nextIndex()
	if r.raft.Propose(data) != nil {
		r.proposals.stalled = true
		return false
	}
	r.proposals.unlogged++
	r.history.proposed, r.history.term = index, r.term
	r.proposals.proposed(nil, nil, r.term, index)
	return true
}
