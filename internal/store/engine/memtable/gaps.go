package memtable

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// LongGap is how many deleted keys in a row make a gap that is hidden as one range.
	LongGap = 128

	// maxGaps bounds the hidden ranges that a table gets from gaps: each becomes a range tombstone, which slows reads.
	maxGaps = 16

	// maxRecordedDeletions bounds the deletions that one cursor records for Prune, which blocks commits for up to a
	// third of a millisecond.
	maxRecordedDeletions = 512
)

// skipLog records the deleted keys that a cursor skips. A run is a sequence of deleted keys without a live key between
// them.
type skipLog struct {
	lastLive   []byte      // the last live key, which begins the current run
	hasLive    bool        // false until the scan has found a live key
	run        int         // deleted keys since lastLive
	longestGap engine.Span // between the live keys around the longest run
	longestRun int         // deleted keys in longestGap
	// deletions are those of the newest table that the cursor skipped. useless has true for each deletion that deletes
	// nothing: neither an older table nor the underlying engine has the key.
	deletions []record
	useless   []bool
}

// FoundLive records that the scan found a live key, in the memtables or in the underlying engine, which ends the
// current run of deleted keys. The key is copied.
func (c *Cursor) FoundLive(key []byte) {
	p := &c.skipped
	p.endRun(c, key, true)
	p.lastLive, p.hasLive, p.run = append(p.lastLive[:0], key...), true, 0
}

// FoundDeleted records for Prune that the key which Next returned last is deleted. inUnderlying says whether the
// underlying engine still has the key. If neither it nor an older memtable does, the tombstone can be dropped.
func (c *Cursor) FoundDeleted(inUnderlying bool) {
	p := &c.skipped
	p.run++
	if c.newestDeletion.cell != nil && len(p.deletions) < maxRecordedDeletions {
		p.deletions, p.useless = append(p.deletions, c.newestDeletion), append(p.useless, c.noOlder && !inUnderlying)
	}
}

// SkippedDeleted records that the underlying engine skipped n deleted keys of its own.
func (c *Cursor) SkippedDeleted(n int) { c.skipped.run += n }

// ReachedEnd records that the scan has covered its whole span.
func (c *Cursor) ReachedEnd() { c.skipped.endRun(c, nil, false) }

// endRun ends a scan's current run of consecutive deleted keys: at a live key, or at the end of the scanned span if
// hasKey is false. If the run is long enough and the longest so far, it saves the gap between the surrounding live
// keys. Prune later marks that gap as one deleted range, which scans jump over.
func (p *skipLog) endRun(c *Cursor, key []byte, hasKey bool) {
	if p.run < c.view.tables.longGap || p.run <= p.longestRun {
		return
	}
	lower, lowerLives, upper, upperLives := p.lastLive, p.hasLive, key, hasKey
	if c.down {
		lower, lowerLives, upper, upperLives = upper, upperLives, lower, lowerLives
	}
	// The gap must exclude both live keys. Appending a zero byte gives the next possible key, and End is exclusive.
	// Where there is no live key, the gap reaches the bound of the span.
	p.longestRun, p.longestGap = p.run, engine.Span{Start: bytes.Clone(c.span.Start), End: bytes.Clone(c.span.End)}
	if lowerLives {
		p.longestGap.Start = append(bytes.Clone(lower), 0)
	}
	if upperLives {
		p.longestGap.End = bytes.Clone(upper)
	}
}

// Prune speeds up later scans of a range with many tombstones, such as a queue. Call it when the scan is over. In the
// newest memtable, it marks the longest run of deleted keys that the scan saw as one deleted range, and drops the
// tombstones that are no longer needed. Neither changes what readers see.
func (c *Cursor) Prune() {
	skipped, t := &c.skipped, c.view.tables
	if skipped.longestRun == 0 && !slices.Contains(skipped.useless, true) {
		return
	}
	t.commits.RLock()
	defer t.commits.RUnlock()
	newest := (*t.all.Load())[0]
	if newest != c.view.newest || t.runningChanges > 0 || t.underlyingChanges != c.view.underlyingChanges {
		return // tables or underlying engine changed since the view: what the cursor has recorded may be wrong
	}
	if skipped.longestRun > 0 {
		newest.hideGap(skipped.longestGap)
	}
	hidden := newest.hiddenSpans()
	for i, r := range skipped.deletions {
		if skipped.useless[i] || hidden.contains(r.key()) {
			newest.dropDeletion(r)
		}
	}
	t.version.Add(1) // so that the next view shows fewer deletions
}

// hideGap marks a key range as deleted, so that scans jump over it instead of stepping through its tombstones. No
// older memtable and no record of the underlying engine may be live in the range. The table's own records stay
// visible.
//
// It merges the range with hidden ranges that it touches. It drops the gap if maxGaps other ranges remain.
func (t *table) hideGap(gap engine.Span) {
	t.hiddenMu.Lock()
	defer t.hiddenMu.Unlock()
	if hidden := t.hiddenSpans().with(gap); len(hidden) <= maxGaps {
		t.hidden.Store(&hidden)
		t.committed.Add(int64(len(gap.Start) + len(gap.End))) // counts as a change for Seal
	}
}

// dropDeletion removes a tombstone that a scan has found to be unnecessary. It does nothing if the key has been
// written since. A write after the scan's view was taken always makes a new cell, so comparing the pointers detects
// it.
func (t *table) dropDeletion(r record) {
	p := t.partition(engine.Partition(r.key()))
	p.Lock()
	defer p.Unlock()
	if current, _ := p.sortedTree().Get(r); current.cell != r.cell {
		return
	}
	t.remove(p, r)
}

// ChangeUnderlying runs change, which modifies the underlying engine without going through the memtables, as an
// ingestion does. change must first write all earlier commits to that engine, and no commit may touch the changed
// keys meanwhile.
//
// The counters disable Prune for scans that overlap with the change. A range that such a scan saw as empty may have
// records now, and marking it as deleted would hide them.
func (t *Tables) ChangeUnderlying(change func() error) error {
	count := func(n int) {
		t.commits.Lock()
		defer t.commits.Unlock()
		t.runningChanges += n
		t.underlyingChanges++
	}
	count(1)
	defer count(-1)
	return change()
}
