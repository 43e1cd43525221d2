package replica

import (
	"math/bits"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// A shard's leader controls the shard's history, its change log, by entries in the Raft log. It turns the history on
// and off as the cluster map says, and trims what was read or exceeds the size limit. While there is a history, each
// leader starts a timeline: see [history.Timelines].

// History begins, trims and ends the history of changes while the replica leads.
type History struct {
	cfg       *Config
	raft      *raftNode
	target    *Members
	split     *splitter
	pause     *WritePause
	proposals *proposals

	// trim is the index below which the history is to be deleted. There is nothing to delete once the history begins
	// there.
	trim katakv.Index
	// trimmedBytes caches the total size of what was trimmed from the history. It is valid while the history begins at
	// from.
	trimmedBytes uint64
	from         katakv.Index
	// proposed is the index of the last entry about the history that this leader proposed, in that term.
	proposed katakv.Index
	term     katakv.Term
	// started is the last term in which this replica has proposed a timeline.
	started katakv.Term
}

// wantsTimeline reports whether the shard is to have a history, and this leader has yet to start a timeline for it.
func (h *History) wantsTimeline() bool {
	target := h.target
	return h.raft.leads && target.HistoryBytes > 0 &&
		(h.started != h.raft.term || !h.raft.state.Meta().History.On())
}

// newTimeline derives the nonzero id of the timeline that the next entry starts. Ids must differ even if a rollback to
// a disk snapshot repeats terms and indexes, so they include a seed that is random at each start of the node.
func (h *History) newTimeline() katakv.TimelineID {
	id := h.cfg.Seed
	for _, n := range [...]uint64{uint64(h.raft.shard), uint64(h.raft.term), uint64(h.raft.nextIndex())} {
		id = (bits.RotateLeft64(id, 29) ^ n) * 0x9e3779b97f4a7c15 // reversible, so different seeds give different ids
	}
	return katakv.TimelineID(max(id, 1))
}

// keptAfterTrim is the part of the allowed size that is left when a history has become too large. If it was all, each
// further write would need an entry that trims the history.
const keptAfterTrim = 0.75

// MarkRead reports that no reader needs the shard's change log below the index next any more. A leader then trims that
// part, if it has any changes. Trimming costs a Raft entry, so do not call MarkRead for every change.
func (h *History) MarkRead(next katakv.Index) error {
	stored := h.raft.state.Meta().History
	if !h.raft.leads || !stored.On() || next <= max(stored.From, h.trim) {
		return nil
	}
	first, _, err := history.Kept(h.cfg.Engine, h.raft.shard, stored, 0)
	if first != 0 && first < next {
		h.trim = min(next, h.raft.applied()+1)
	}
	return err
}

// wantsChange reports whether the shard's change log may need a control entry: to turn it on or off as the cluster map
// says, to start this leader's timeline, or to trim it. It is cheap, and does not read the engine.
func (h *History) wantsChange() bool {
	stored, limit := &h.raft.state.Meta().History, h.target.HistoryBytes
	switch {
	case limit == 0 && !stored.On(), h.target.Voters == nil, h.raft.slots() == nil: // no Voters: the map is unknown
		return false
	case limit == 0:
		// A leader with an outdated map must not turn off a change log that a newer map has turned on.
		return stored.Since <= h.target.MapEpoch
	default:
		// If the start of the change log has moved, its cached size is outdated, and propose must measure it again.
		return !stored.On() || h.wantsTimeline() ||
			h.trim > stored.From || h.from != stored.From || stored.Total-h.trimmedBytes > limit
	}
}

// due reports whether this leader should propose an entry for the change log now. Only one such entry is in flight at a
// time.
func (h *History) due() bool {
	return h.raft.leads && h.wantsChange() && h.raft.termApplied() && !h.raft.refusing && !h.split.pending() &&
		!h.pause.holdsWrites() && h.raft.transferring() == 0 &&
		(h.term != h.raft.term || h.raft.applied() >= h.proposed)
}

// propose proposes at most one control entry for the shard's change log: to start this leader's timeline, to turn the
// change log on or off, or to trim what was read or exceeds the size limit. The engine must hold everything that is
// applied.
func (h *History) propose() error {
	if !h.due() {
		return nil
	}
	meta, limit := h.raft.state.Meta(), h.target.HistoryBytes
	if h.wantsTimeline() {
		if h.proposeEntry(history.TimelineEntry(meta.Slots, h.newTimeline(), h.target.MapEpoch)) {
			h.started = h.raft.term
		}
		return nil
	}
	stored := meta.History
	// from is the entry's argument: zero turns the change log off. Any other value turns it on or, if it is on already,
	// trims it below that index.
	from := katakv.Index(1) // begins the history
	switch {
	case limit == 0:
		from = 0
	case stored.On():
		_, kept, err := history.Kept(h.cfg.Engine, h.raft.shard, stored, 0)
		if err != nil {
			return err
		}
		h.from, h.trimmedBytes = stored.From, stored.Total-kept
		if from = h.trim; kept > limit {
			// Trim to well below the limit, or each further write would need another such entry.
			fits, err := history.Fit(h.cfg.Engine, h.raft.shard, meta, uint64(float64(limit)*keptAfterTrim))
			if err != nil {
				return err
			}
			from = max(from, fits)
		}
		if from <= stored.From {
			h.trimmedBytes = stored.Total - min(kept, limit) // a last entry that is larger stays until the next one
			return nil
		}
	}
	h.proposeEntry(history.ControlEntry(meta.Slots, from, h.target.MapEpoch))
	return nil
}

// proposeEntry proposes a control entry for the change log, and reports whether Raft has accepted it. It records the
// entry's position, so that no other is proposed before this one is applied.
func (h *History) proposeEntry(data []byte) bool {
	index := h.raft.nextIndex()
	if !h.proposals.proposeInternal(h.raft, data) {
		return false
	}
	h.proposed, h.term = index, h.raft.term
	return true
}
