package archive

import (
	"context"
	"errors"
	"slices"
	"time"
)

// A gap in a shard's changes makes the restore points from there to the shard's next base copy unusable. The newest
// restore point does not reveal such a gap, because it starts from the newest copy.

// excludeGaps removes from c.Periods, the restorable times, those that gaps in one shard's archived changes make
// unusable. A gap spoils the restore points from there to the shard's next base copy. The search covers the changes
// between the shard's copies up to the position p, and resumes at the copy after each gap. Without gaps, it lists the
// shard's change objects once.
func (a *Archive) excludeGaps(ctx context.Context, c *Contents, p Position) error {
	copies, err := a.Copies(ctx, p.Shard)
	if err != nil {
		return err
	}
	end, _ := slices.BinarySearch(copies, p.Index+1)
	for copies = copies[:end]; len(copies) > 1; {
		_, err := a.Chain(ctx, p.Shard, copies[0]+1, copies[len(copies)-1])
		gap, ok := errors.AsType[*GapError](err)
		if !ok {
			return err
		}
		next, _ := slices.BinarySearch(copies, gap.From)
		copies = copies[next:]
		bridge, err := a.Copy(ctx, p.Shard, copies[0])
		if err != nil {
			return err
		}
		if err := a.excludeGapBefore(ctx, c, bridge); err != nil {
			return err
		}
	}
	return nil
}

// excludeGapBefore removes from c.Periods, the restorable times, the restore points that a gap in a shard's changes
// makes unusable. bridge is the shard's first base copy after the gap. The removed time lies between the last restore
// point that can still be planned and the first one that can start from bridge.
func (a *Archive) excludeGapBefore(ctx context.Context, c *Contents, bridge *Copy) error {
	// The copy and the cuts have the times of different clocks, so the search starts later and compares indexes.
	before, resumes := time.Time{}, bridge.Time.Add(maxPause)
	hasCopy := func(p Position) bool { return p.Shard == bridge.Shard && p.Index >= bridge.Index }
	err := a.CutsBefore(ctx, resumes, func(cut *Cut, _ *ClusterMetadata) bool {
		if !slices.ContainsFunc(cut.Shards, hasCopy) {
			before = cut.Time
			return false
		}
		resumes = cut.Time
		return true
	})
	if err != nil || before.IsZero() {
		return err
	}
	_, earlier, err := a.PlanAt(ctx, before)
	if _, missing := errors.AsType[*MissingError](err); !missing {
		return err
	}
	var lastUsable time.Time
	if earlier != nil {
		lastUsable = earlier.Time
	}
	c.Periods = exclude(c.Periods, lastUsable, resumes)
	return nil
}

// exclude returns the periods without the time strictly between from and to.
func exclude(periods []Period, from, to time.Time) []Period {
	left := []Period{}
	for _, p := range periods {
		if !p.To.After(from) || !p.From.Before(to) {
			left = append(left, p)
			continue
		}
		if !p.From.After(from) {
			left = append(left, Period{From: p.From, To: from})
		}
		if !p.To.Before(to) {
			left = append(left, Period{From: to, To: p.To})
		}
	}
	return left
}
