package pebble

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
)

// Pebble compacts to keep reads fast, not to free space: deleted data may stay on disk for as long as nothing else is
// written. On a nearly full disk the node therefore asks for compactions itself, one at a time, and only for those
// whose output fits.

// overwriteShare is how large a table without deletions must be, as a fraction of all that its compaction reads, to be
// worth compacting for the values that it overwrites.
const overwriteShare = 16

// suspendedLayers is the depth of level 0 up to which compactions wait for disk space. Beyond it, back pressure would
// all but stop the deletions that free the space.
const suspendedLayers = 80

// table describes one of Pebble's tables.
type table struct {
	first, last []byte // inclusive
	bytes       int64
	// deletes is set if the table may hold deletions, and deletedBytes estimates what they free in the levels below.
	deletes      bool
	deletedBytes int64
	// rangeBytes is the part of deletedBytes that range deletions free, which Pebble estimates well.
	rangeBytes int64
}

// tree has the tables of each level.
type tree [][]table

// tree lists Pebble's table files by level, with their key ranges, sizes and deletion statistics. The planning of
// compactions on a nearly full disk works on this list. A table whose statistics are not loaded yet is assumed to
// have deletions.
func (e *Engine) tree() (tree, error) {
	levels, err := e.db.SSTables()
	if err != nil {
		return nil, fmt.Errorf("list the tables of the state engine: %w", err)
	}
	all := make(tree, len(levels))
	for level, infos := range levels {
		for i := range infos {
			info, stats := &infos[i], &infos[i].TableStats
			all[level] = append(all[level], table{
				first: info.Smallest.UserKey, last: info.Largest.UserKey, bytes: int64(info.Size),
				deletes:      stats.NumDeletions > 0 || stats.NumEntries == 0, // zero until statistics are loaded
				deletedBytes: int64(stats.PointDeletionsBytesEstimate + stats.RangeDeletionsBytesEstimate),
				rangeBytes:   int64(stats.RangeDeletionsBytesEstimate),
			})
		}
	}
	return all, nil
}

// compaction is a set of overlapping tables of one level, together with those that they overlap in the next level that
// has any. It has the bounds and sums of them all.
type compaction struct {
	table
	// seed is the first key of the upper tables, upperLast their last key, and upperBytes their size.
	seed, upperLast []byte
	upperBytes      int64
	level0          bool
}

// isReachedBy reports whether a manual compaction of a key includes this one.
func (c *compaction) isReachedBy(key []byte) bool {
	return bytes.Compare(c.seed, key) <= 0 && bytes.Compare(key, c.upperLast) <= 0
}

func (t *table) overlaps(other *table) bool {
	return bytes.Compare(t.first, other.last) <= 0 && bytes.Compare(other.first, t.last) <= 0
}

// add merges another table's description into t: the key range grows to cover both, and the sizes add up. The result
// describes the input of a compaction.
func (t *table) add(other *table) {
	if bytes.Compare(other.first, t.first) < 0 {
		t.first = other.first
	}
	if bytes.Compare(other.last, t.last) > 0 {
		t.last = other.last
	}
	t.bytes, t.rangeBytes = t.bytes+other.bytes, t.rangeBytes+other.rangeBytes
	t.deletes, t.deletedBytes = t.deletes || other.deletes, t.deletedBytes+other.deletedBytes
}

// compactions lists the candidate compactions for reclaiming disk space. Each consists of a table, or of a chain of
// overlapping tables in level 0, plus the tables that it overlaps in the next non-empty level. Candidates that free
// the most bytes per byte of input come first.
func (t tree) compactions() (all []compaction) {
	for level := range len(t) - 1 {
		var below []table
		if at := slices.IndexFunc(t[level+1:], func(l []table) bool { return len(l) > 0 }); at >= 0 {
			below = t[level+1+at]
		}
		for _, upper := range joinOverlapping(t[level], level == 0) {
			c := compaction{table: upper, seed: upper.first, upperLast: upper.last, upperBytes: upper.bytes}
			c.level0 = level == 0
			at, _ := slices.BinarySearchFunc(below, upper.first, func(t table, key []byte) int {
				return bytes.Compare(t.last, key)
			})
			for ; at < len(below) && below[at].overlaps(&upper); at++ {
				// The lower table's deletions are left out: they free space only in levels below this compaction.
				c.add(&table{first: below[at].first, last: below[at].last, bytes: below[at].bytes})
			}
			all = append(all, c)
		}
	}
	profit := func(c compaction) float64 { return float64(c.deletedBytes) / float64(c.bytes+1) }
	slices.SortStableFunc(all, func(a, b compaction) int { return cmp.Compare(profit(b), profit(a)) })
	return all
}

// joinOverlapping merges each chain of overlapping tables of a level into one description, because such tables can
// only be compacted together. Only tables of level 0 can overlap.
func joinOverlapping(tables []table, level0 bool) (joined []table) {
	if !level0 {
		return tables
	}
	byFirst := func(a, b table) int { return bytes.Compare(a.first, b.first) }
	for _, t := range slices.SortedFunc(slices.Values(tables), byFirst) {
		// Equal bounds are no overlap: a table whose range deletion ends at a split key (a fence) reports that key as
		// its last one, although it excludes the key.
		if n := len(joined); n > 0 && bytes.Compare(t.first, joined[n-1].last) < 0 {
			joined[n-1].add(&t)
		} else {
			joined = append(joined, t)
		}
	}
	return joined
}

// mayFreeSpace reports whether the compaction is worth its cost on a nearly full disk.
func (c *compaction) mayFreeSpace() bool {
	return c.deletes || c.bytes > c.upperBytes && c.upperBytes*overwriteShare >= c.bytes
}

// excessBytes returns by how much a compaction of level 0 is larger than fences should keep it. That happens when
// tables were flushed before there were fences, or faster than they were compacted.
func (c *compaction) excessBytes(stepBytes int64) int64 {
	if !c.level0 {
		return 0
	}
	return max(c.bytes-wideSteps*stepBytes, 0)
}

// PlanCompactions keeps compactions small enough for a nearly full disk. Call it regularly, with the disk space that
// the engine may use and the desired size of one compaction. While space is short, it places fences: keys at which
// new tables must end, about stepBytes apart. With enough space, it removes them.
//
// It returns how many bytes the largest pending compaction of level 0 needs beyond the usual disk reserve.
func (e *Engine) PlanCompactions(spendableBytes, stepBytes int64) (excessBytes int64, err error) {
	f, m := &e.writer.fences, e.db.Metrics()
	if spendableBytes > min(tightShare*int64(m.DiskSpaceUsage()), tightBytes) {
		f.keys.Store(nil)
		return 0, nil
	}
	t, err := e.tree()
	if err != nil {
		return 0, err
	}
	f.keys.Store(new(placeFences(f.all(), t[len(t)-1], stepBytes)))
	for _, c := range t.compactions() {
		excessBytes = max(excessBytes, c.excessBytes(stepBytes))
	}
	// What running compactions have written is already missing from the free space, and will be returned.
	return max(excessBytes-m.Compact.InProgressBytes, 0), nil
}

// Reclaim runs the compaction that frees the most space for its cost, of those whose output fits into spendableBytes.
// It also runs those that [Engine.PlanCompactions] needs extra space for. It returns false if there is none, or if the
// compaction was aborted. Deletions count once they are flushed.
//
// If a compaction of level 0 does not fit, Pebble's own compactions are suspended, since they would fill the disk. They
// continue with [Engine.ResumeCompactions].
func (e *Engine) Reclaim(ctx context.Context, spendableBytes, stepBytes int64) (compacted bool, err error) {
	t, err := e.tree()
	if err != nil {
		return false, err
	}
	tooLarge := false
	for _, c := range t.compactions() {
		if !c.mayFreeSpace() && !c.level0 {
			continue
		}
		fits, err := e.fits(&c, max(spendableBytes-e.memtables.Bytes(), 0))
		if err != nil {
			return false, err
		}
		if fits && (c.mayFreeSpace() || c.excessBytes(stepBytes) > 0) {
			return e.compact(ctx, &c)
		}
		tooLarge = tooLarge || !fits && c.level0
	}
	// Flushes would block for ever on a level 0 that is too deep, so from some depth on Pebble has to try.
	e.writer.suspended.Store(tooLarge && e.db.Metrics().Levels[0].Sublevels < suspendedLayers)
	return false, nil
}

// ResumeCompactions ends the suspension that [Engine.Reclaim] or an aborted compaction may have begun.
func (e *Engine) ResumeCompactions() { e.writer.suspended.Store(false) }

// CompactionsSuspended reports whether each flush makes level 0 deeper for now.
func (e *Engine) CompactionsSuspended() bool { return e.writer.suspended.Load() }

// HoldsTemporarySpace reports whether a compaction is running, or scans keep more than stepBytes of compacted tables
// from being deleted.
func (e *Engine) HoldsTemporarySpace(stepBytes int64) bool {
	m := e.db.Metrics()
	return m.Compact.NumInProgress > 0 || int64(m.Table.ZombieSize+m.Table.ObsoleteSize) > stepBytes
}

// fits reports whether the output of a compaction is certain to fit into limit bytes of free disk space. The output
// is no larger than the input. If the input is too large but has deletions, the output may still fit, so fits scans
// the key range and adds up the live keys and values, which also bound the output.
func (e *Engine) fits(c *compaction, limit int64) (bool, error) {
	if c.bytes <= limit || !c.deletes {
		return c.bytes <= limit, nil
	}
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: c.first, UpperBound: engine.Successor(c.last)})
	if err != nil {
		return false, fmt.Errorf("measure a compaction: %w", err)
	}
	for valid := it.First(); valid && limit >= 0; valid = it.Next() {
		value := it.LazyValue()
		limit -= int64(len(it.Key()) + value.Len())
	}
	if err := it.Close(); err != nil {
		return false, fmt.Errorf("measure a compaction: %w", err)
	}
	return limit >= 0, nil
}

// compact runs a manual compaction to free disk space, and waits for it. It moves the tables that contain the key
// c.seed to the bottom level. It returns false if this compaction, or one that Pebble ran first, was aborted for lack
// of space.
func (e *Engine) compact(ctx context.Context, c *compaction) (bool, error) {
	w := e.writer
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w.cancelManual.Store(&cancel) // before compactions resume, so that any later abort cancels the wait
	// The scheduler starts no compaction while they are suspended, not even this one. So lift the suspension
	// meanwhile.
	suspended := w.suspended.Swap(false)
	unlimited := w.throttle.unlimited.Swap(true) // no CPU limit: writes wait for the space
	defer w.throttle.unlimited.Store(unlimited)
	err := e.db.Compact(ctx, c.seed, engine.Successor(c.seed), false)
	if errors.Is(err, errNoSpace) || errors.Is(context.Cause(ctx), errNoSpace) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("compact the state engine: %w", err)
	}
	if suspended {
		w.suspended.Store(true)
	}
	return true, e.removeObsolete()
}
