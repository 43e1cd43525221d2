package tracking

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// maxHistoryBytes and maxHistoryReports bound the reports that are kept of one shard. They cover about ten thousand
	// writes, far more than arrive during one read or lie between a replica and its leader. A read that needs older
	// reports is invalidated at once.
	maxHistoryBytes   = 256 << 10
	maxHistoryReports = 1024
)

// Mark is a position in the sequence of all reports that a node has received.
type Mark uint64

// history holds the latest reports of one shard. They tell whether a key was written after the state that a client has
// read, although the key was not tracked when the report arrived.
type history struct {
	reports []report // oldest first
	bytes   int
	// forgotten is the newest report whose keys are no longer known.
	forgotten report
}

// report is a leader's report, and the mark after its arrival.
type report struct {
	mark  Mark
	index katakv.Index
	keys  []byte // as in [wire.Written]
}

// add appends a leader's report of written keys, and evicts the oldest reports beyond the limits. The position of the
// last evicted one is kept, so that [history.since] can tell when the history is too short for a read.
func (h *history) add(mark Mark, w *wire.Written) {
	if len(w.Keys) == 0 {
		return
	}
	h.reports = append(h.reports, report{mark: mark, index: w.Index, keys: bytes.Clone(w.Keys)})
	h.bytes += len(w.Keys)
	for h.bytes > maxHistoryBytes || len(h.reports) > maxHistoryReports {
		oldest := &h.reports[0]
		h.bytes -= len(oldest.keys)
		oldest.keys = nil
		h.forgotten, h.reports = *oldest, h.reports[1:]
	}
}

// since returns the reports of written keys that may be newer than what a client's read has returned. complete is false
// if such a report was evicted. Then the caller must assume that the key has changed.
func (h *history) since(r Read) (reports []report, complete bool) {
	first := len(h.reports)
	for first > 0 && h.reports[first-1].mayFollow(r) {
		first--
	}
	return h.reports[first:], !h.forgotten.mayFollow(r)
}

// mayFollow reports whether the writes of the report may be newer than what a read has returned: the report arrived
// after the read was sent, or the replica that answered had not applied them.
func (p *report) mayFollow(r Read) bool { return p.mark > r.Began || p.index > r.Served }

// containsKey reports whether the report contains a key.
func (p *report) containsKey(key []byte) (found bool) {
	if bytes.Contains(p.keys, key) { // much faster than decoding, and mostly false
		w := wire.Written{Keys: p.keys}
		w.EachKey(func(written []byte) { found = found || bytes.Equal(written, key) })
	}
	return found
}
