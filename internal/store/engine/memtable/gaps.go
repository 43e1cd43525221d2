package memtable

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// LongGap is how many deleted keys in a row make a gap that is hidden as one range.
	LongGap = 128

	// maxGaps bounds the hidden ranges that a table gets from gaps: each read of a key checks all of its ranges.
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

// FoundLive tells the cursor that the scan found a live key, in the tables or in the underlying engine. The key is
// copied.
func (c *Cursor) FoundLive(key []byte) {
	p := &c.skipped
	p.endRun(c, key, true)
	p.lastLive, p.hasLive, p.run = append(p.lastLive[:0], key...), true, 0
}

// FoundDeleted tells the cursor that the key which Next returned last is deleted, and whether the underlying engine
// still has it.
func (c *Cursor) FoundDeleted(inUnderlying bool) {
	p := &c.skipped
	p.run++
	if c.newestDeletion.cell != nil && len(p.deletions) < maxRecordedDeletions {
		p.deletions, p.useless = append(p.deletions, c.newestDeletion), append(p.useless, c.noOlder && !inUnderlying)
	}
}

// SkippedDeleted tells the cursor that the underlying engine skipped n deleted keys of its own.
func (c *Cursor) SkippedDeleted(n int) { c.skipped.run += n }

// ReachedEnd tells the cursor that the scan went through its whole span.
func (c *Cursor) ReachedEnd() { c.skipped.endRun(c, nil, false) }

// endRun ends the current run at a live key, or at the end of the span if hasKey is false. It keeps the gap if it is
// long enough and the longest yet.
func (p *skipLog) endRun(c *Cursor, key []byte, hasKey bool) {
	if p.run < c.view.tables.longGap || p.run <= p.longestRun {
		return
	}
	lower, lowerLives, upper, upperLives := p.lastLive, p.hasLive, key, hasKey
	if c.down {
		lower, lowerLives, upper, upperLives = upper, upperLives, lower, lowerLives
	}
	p.longestRun, p.longestGap = p.run, engine.Span{Start: bytes.Clone(c.span.Start), End: bytes.Clone(c.span.End)}
	if lowerLives {
		p.longestGap.Start = append(bytes.Clone(lower), 0)
	}
	if upperLives {
		p.longestGap.End = bytes.Clone(upper)
	}
}

// Prune removes useless deletions that the cursor skipped from the newest table, and hides the longest gap there. Call
// it when the scan is over.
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
		if skipped.useless[i] || anyContains(hidden, r.key()) {
			newest.dropDeletion(r)
		}
	}
	t.version.Add(1) // so that the next view shows fewer deletions
}

// hideGap hides a range in which no older table and no underlying record is live. It merges the range with hidden ones
// that it touches.
func (t *table) hideGap(gap engine.Span) {
	t.hiddenMu.Lock()
	defer t.hiddenMu.Unlock()
	others := slices.DeleteFunc(slices.Clone(t.hiddenSpans()), func(s engine.Span) bool {
		if string(s.Start) > string(gap.End) || string(gap.Start) > string(s.End) {
			return false
		}
		gap.Start = slices.MinFunc([][]byte{gap.Start, s.Start}, bytes.Compare)
		gap.End = slices.MaxFunc([][]byte{gap.End, s.End}, bytes.Compare)
		return true
	})
	if len(others) < maxGaps {
		t.hidden.Store(new(append(others, gap)))
		t.committed.Add(int64(len(gap.Start) + len(gap.End))) // counts as a change for Seal
	}
}

// dropDeletion removes the deletion r, unless the key has been written again.
func (t *table) dropDeletion(r record) {
	p := t.partition(engine.Partition(r.key()))
	p.Lock()
	defer p.Unlock()
	if current, _ := p.sortedTree().Get(r); current.cell != r.cell {
		return
	}
	t.remove(p, r)
}

// ChangeUnderlying calls change, which changes the underlying engine by other means than WriteOldest. change must first
// write all earlier commits to it, and nobody may commit to the changed keys meanwhile. Prune does nothing for cursors
// that overlap with the change.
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
