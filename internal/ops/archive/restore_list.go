package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/katakv/katakv"
)

// Contents says what an archive holds of a cluster.
type Contents struct {
	Cluster string `json:"cluster"`
	// Periods are the times that can be restored, oldest first.
	Periods []Period `json:"periods"`
	// Copies are the complete copies of shards.
	Copies  []Copy `json:"copies"`
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"` // of all objects
	// Verified is the result of the last [Archive.Verify]; nil if there was none.
	Verified *Verified `json:"verified,omitempty"`
	// Problem says why the newest moments cannot be restored; empty if they can.
	Problem string `json:"problem,omitempty"`
}

// Period is a restorable span of time, with a restore point at least every few minutes.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// maxPause is the longest time between two objects with cuts of the same period. While cuts are made, a new object
// begins every [cutsPeriod].
const maxPause = 3 * cutsPeriod

// Contents lists the whole archive of the cluster, and summarizes it for the operator: its size, its base copies, the
// periods that can be restored, and the last verification. It checks that there are copies for the periods, and that
// the changes exist on the timelines that lead to the newest restore point.
func (a *Archive) Contents(ctx context.Context) (*Contents, error) {
	c := &Contents{Cluster: a.cluster.String(), Periods: []Period{}, Copies: []Copy{}}
	var copies []Copy
	err := a.list(ctx, "", "", func(name string, size int64) bool {
		c.Objects++
		c.Bytes += size
		var shard katakv.ShardID
		if _, err := fmt.Sscanf(name, "shard-%d/copy/", &shard); err == nil {
			if named, ok := parseDone(shard, strings.TrimPrefix(name, copiesFolder(shard))); ok {
				copies = append(copies, named)
			}
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	for i := range copies {
		one, err := a.describe(ctx, &copies[i])
		if err != nil {
			return nil, err
		}
		c.Copies = append(c.Copies, *one)
	}
	slices.SortFunc(c.Copies, func(a, b Copy) int { return a.Time.Compare(b.Time) })
	err = a.periods(ctx, c)
	for i := 0; i < maxReplans && errors.Is(err, ErrNoObject); i++ { // cuts were merged since they were listed
		c.Periods, c.Problem = []Period{}, ""
		err = a.periods(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	c.Verified, err = a.LastVerified(ctx)
	return c, err
}

// hasCopiesFor reports whether each shard of a cut (a restore point) has a base copy to start from among copies. Only
// copies on the timelines that lead to the cut count. It does not check the changes after them.
func (a *Archive) hasCopiesFor(ctx context.Context, cut *Cut, copies []Copy) (bool, error) {
	view, err := a.AlongCut(ctx, cut)
	if _, missing := errors.AsType[*MissingError](err); missing {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	foreign := func(c Copy) bool { return !view.inView(c.Shard, c.Index, c.Timeline) }
	copies = slices.DeleteFunc(slices.Clone(copies), foreign)
	_, lacking := chooseBases(cut, copies)
	return len(lacking) == 0, nil
}

// periods computes c.Periods, the spans of time that can be restored, and c.Problem, why the newest restore point (cut)
// cannot be. The spans run from the first cut for which every shard has a base copy to the newest cut that can be
// planned. They are split where no cuts were recorded for more than maxPause, and where changes are missing.
func (a *Archive) periods(ctx context.Context, c *Contents) error {
	times, err := a.cutObjects(ctx)
	if err != nil || len(times) == 0 {
		return err
	}
	var failure error
	read := func(i int) []Cut {
		cuts, err := a.readCuts(ctx, times[i])
		if err != nil {
			failure = err
			return nil
		}
		return cuts.Cuts
	}
	possible := func(cut *Cut) bool {
		ok, err := a.hasCopiesFor(ctx, cut, c.Copies)
		failure = cmp.Or(failure, err)
		return ok
	}
	// A binary search works: if a cut has base copies, all later cuts do.
	first := sort.Search(len(times), func(i int) bool {
		cuts := read(i)
		return len(cuts) > 0 && possible(&cuts[len(cuts)-1])
	})
	// An object is named after its first cut, so this time is after all cuts in the last object.
	newest, earlier, err := a.PlanAt(ctx, times[len(times)-1].Add(2*cutsPeriod))
	if err != nil {
		c.Problem = err.Error()
		newest = earlier
	}
	if failure != nil || first == len(times) || newest == nil {
		return failure
	}
	cuts := read(first)
	from := slices.IndexFunc(cuts, func(cut Cut) bool { return possible(&cut) })
	for begin := first; begin < len(times) && !times[begin].After(newest.Time); {
		end := begin
		for end+1 < len(times) && times[end+1].Sub(times[end]) <= maxPause {
			end++
		}
		period := Period{From: times[begin]}
		if begin == first && from >= 0 {
			period.From = cuts[from].Time
		}
		if last := read(end); len(last) > 0 {
			period.To = last[len(last)-1].Time
		}
		if period.To.After(newest.Time) {
			period.To = newest.Time
		}
		c.Periods = append(c.Periods, period)
		begin = end + 1
	}
	if failure != nil {
		return failure
	}
	for _, p := range newest.Shards {
		if err := newest.archive.excludeGaps(ctx, c, p); err != nil {
			return err
		}
	}
	return nil
}
