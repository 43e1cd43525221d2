package indexer

import (
	"bytes"
	"cmp"
	"io"
	"slices"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv/internal/store/search/segment"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// idleDelay is the time without writes after which a partition is merged into few segments.
const idleDelay = time.Second

// merge is a plan to replace some segments by one.
type merge struct {
	inputs []segmentRef
	graph  bool
}

// pickMergeLocked is the merge policy: it selects the segments of a partition to merge next, or none. A short merge
// combines small segments of similar size. A long merge, in order of priority, builds or extends a vector graph,
// combines larger segments, or rewrites a segment with many deleted entries. idle means that writes have paused, which
// lowers the thresholds. plain segments are those without a vector graph.
func (x *Indexer) pickMergeLocked(p *partition, lane Lane, idle bool) merge {
	var plain, graphs []segmentRef
	for _, c := range p.state.segments {
		switch {
		case c.Segment == nil: // not verified since the restart
			return merge{}
		case indexOf(p.lanes[ShortMerge].merging, c.id) >= 0, indexOf(p.lanes[LongMerge].merging, c.id) >= 0:
		case c.graph:
			graphs = append(graphs, c)
		default:
			plain = append(plain, c)
		}
	}
	slices.SortStableFunc(plain, bySize)
	slices.SortStableFunc(graphs, bySize)
	l := limits{maxSegmentBytes, x.mergeLimit() / (mergeEntryBytes + p.index.graphRowBytes)}
	if lane == ShortMerge {
		l.bytes = x.stepWork
		return merge{inputs: l.pickTier(plain, false)}
	}
	if p.index.graphRowBytes > 0 {
		if inputs := l.pickGraph(plain, graphs, idle); inputs != nil {
			return merge{inputs, true}
		}
	}
	if inputs := l.pickTier(plain, idle); inputs != nil && (idle || sizeOf(inputs).bytes > x.stepWork) {
		return merge{inputs: inputs}
	}
	if inputs := pickSparse(graphs); inputs != nil {
		return merge{inputs, inputs[0].live() >= vector.MinGraphRows}
	}
	if !idle { // small segments will be merged anyway
		plain = slices.DeleteFunc(plain, func(c segmentRef) bool { return c.bytes <= x.stepWork })
	}
	return merge{inputs: pickSparse(plain)}
}

// mergeLimit is the heap for all long merges together.
func (x *Indexer) mergeLimit() int { return x.cfg.MemoryBytes / 2 }

// planMergeLocked returns a task that merges some segments of a partition, or nil and the time at which to check again.
// It pins the inputs, and for a long merge reserves heap from the limit that all long merges share. The task releases
// both, and schedules a checkpoint: an immediate one if the result was written to a file.
func (x *Indexer) planMergeLocked(p *partition, lane Lane, now time.Duration) (task, time.Duration) {
	idleAt := p.changedAt + idleDelay
	m := x.pickMergeLocked(p, lane, now >= idleAt && !p.staleLocked())
	reserved := 0
	if lane == LongMerge {
		// The thresholds are lower once the partition is idle, so a merge may become due then.
		if m.inputs == nil && now < idleAt {
			return nil, idleAt
		}
		reserved = sizeOf(m.inputs).entries * (mergeEntryBytes + p.index.graphRowBytes)
	}
	switch {
	case m.inputs == nil:
		return nil, Never
	// A merge that would run alone is always admitted, so that one above the limit cannot starve.
	case reserved > 0 && x.mergeBytes > 0 && x.mergeBytes+reserved > x.mergeLimit():
		return nil, now + retryDelay // or when another merge ends
	}
	x.mergeBytes += reserved
	p.lanes[lane].merging = pin(m.inputs)
	inMemory := lane == ShortMerge || !m.graph && sizeOf(m.inputs).bytes <= x.stepWork && x.heapBytes < x.heapLimit
	return func(goOn func() bool) error {
		defer func() {
			x.unpin(m.inputs)
			x.mu.Lock()
			defer x.mu.Unlock()
			if x.mergeBytes -= reserved; inMemory {
				x.checkpointWithinLocked(checkpointDelay)
			} else {
				x.checkpointWithinLocked(0)
			}
		}()
		return x.merge(p, m, inMemory, func() bool { return goOn() && !p.dropped.Load() })
	}, now
}

// mergesPending reports whether a partition has merges ahead of it, even without further writes.
func (x *Indexer) mergesPending(p *partition) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return p.lanes[ShortMerge].running || p.lanes[LongMerge].running ||
		p.lanes[LongMerge].queued && x.pickMergeLocked(p, LongMerge, true).inputs != nil
}

// merge writes the live entries of some segments into a new one, and publishes that in their place. It changes no
// document, so the state's position and horizon stay.
func (x *Indexer) merge(p *partition, m merge, inMemory bool, goOn func() bool) (err error) {
	out := segmentRef{id: x.lastSegmentID.Add(1), graph: m.graph}
	var sources []segment.Live
	for _, c := range m.inputs {
		sources = append(sources, c.Live)
	}
	// The merge runs without the state lock, on the deletions as they were when it was planned. Updates may delete more
	// entries meanwhile. moved maps each input's entries to those of the output, so that replace can delete them there.
	var moved [][]uint32
	write := func(w io.Writer) (err error) {
		moved, err = segment.Merge(w, sources, segment.MergeOptions{Graphs: m.graph}, goOn)
		return cmp.Or(x.verifyModified(m.inputs, goOn), err)
	}
	if inMemory {
		err = out.build(p.index, sizeOf(m.inputs).bytes, write)
	} else if out.file, err = x.createFile(write); err == nil {
		defer x.unpin([]segmentRef{out})
		out.bytes = len(out.file.data)
		err = out.open(p.index, x.cfg.Files)
	}
	if err == nil {
		x.edit(p, func(s *state) { s.replace(m.inputs, moved, out) })
	}
	return err
}

// build creates a segment on the heap from the bytes that write produces, verifies it, and makes c refer to it. Small
// merges and transfers use it to avoid a file and a sync of their own.
func (c *segmentRef) build(ix *definition, expectedBytes int, write func(io.Writer) error) error {
	buffer := bytes.NewBuffer(make([]byte, 0, expectedBytes))
	if err := write(buffer); err != nil {
		return err
	}
	s, err := segment.Open(ix.Index, bytes.Clone(buffer.Bytes())) // spare capacity would escape the heap limit
	if err == nil {
		c.set(s)
	}
	return err
}

// replace substitutes the output segment of a merge for its inputs, and applies to it the deletions that were made
// while the merge ran. moved[i][entry] is the number in out of an entry of input i. An input that is no longer in the
// state was deleted entirely.
func (s *state) replace(inputs []segmentRef, moved [][]uint32, out segmentRef) {
	deleted := roaring.New()
	for i, input := range inputs {
		at := indexOf(s.segments, input.id)
		if at < 0 {
			// The input's keys were deleted, or have newer entries elsewhere. A key may have only one live entry
			// (invariant 1), so the merged copies are deleted.
			deleted.AddMany(moved[i])
			continue
		}
		// Bitmaps are copied on write, so the same pointer means that nothing was deleted during the merge.
		if now := s.segments[at].Deleted; now != input.Deleted {
			for entry := range roaring.Values(now) {
				deleted.Add(moved[i][entry])
			}
		}
		out.recheck = out.recheck || s.segments[at].recheck
		s.segments = slices.Delete(s.segments, at, at+1)
	}
	deleted.Remove(segment.None) // stands for the entries that were deleted before the merge, and not copied
	out.delete(deleted)
	s.segments = append(s.segments, out)
}

func indexOf(segments []segmentRef, id uint64) int {
	return slices.IndexFunc(segments, func(c segmentRef) bool { return c.id == id })
}
