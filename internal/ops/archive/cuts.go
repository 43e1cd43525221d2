package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

// Cut is a restore point: a moment at which all shards can be restored together. Package consistentcut finds them.
type Cut struct {
	Time   time.Time  `json:"time"`
	Shards []Position `json:"shards"`
}

// Position is the last entry of a shard that belongs to a cut.
type Position struct {
	Shard    katakv.ShardID    `json:"shard"`
	Index    katakv.Index      `json:"index"`
	Timeline katakv.TimelineID `json:"timeline,omitempty,string"`
	Slots    slot.Range        `json:"slots"`
}

// ClusterMetadata is what a restore needs from the cluster map. The archive stores it with the cuts.
type ClusterMetadata struct {
	Epoch        katakv.Epoch        `json:"epoch"` // of the cluster map
	FeatureLevel katakv.FeatureLevel `json:"featureLevel"`
	Settings     placement.Settings  `json:"settings"`
	// Users have the hashes of their passwords.
	Users []placement.User `json:"users,omitempty"`
}

// Cuts are the cuts of up to [cutsPeriod], and the cluster metadata at that time. They are one object, as JSON, whose
// name is the time of the first one.
type Cuts struct {
	ClusterMetadata
	Cuts []Cut `json:"cuts"`
}

const (
	cutsFolder = "cuts/"
	// cutsFormat has the order of time, and no colon, which some file systems do not allow.
	cutsFormat = "20060102T150405.000Z"

	// cutsPeriod is how much time one object covers: with a cut a second there are 1440 objects a day.
	cutsPeriod = time.Minute
)

func cutsName(t time.Time) string { return cutsFolder + t.UTC().Format(cutsFormat) }

// ErrNoCut says that an archive has no moment to which it can be restored, at or before the one that was asked for.
var ErrNoCut = errors.New("the archive has no restore point that early")

// CutsBefore calls visit with the cuts at or before a moment, newest first, until visit returns false. meta is the
// cluster metadata at the time of the cut.
//
// Objects may overlap in time: for a while, two nodes may both act as the one that records cuts. So a cut is
// visited only when no object that is still unread may have a newer one.
func (a *Archive) CutsBefore(
	ctx context.Context, moment time.Time, visit func(cut *Cut, meta *ClusterMetadata) bool,
) error {
	names, err := a.cutObjects(ctx)
	if err != nil {
		return err
	}
	var read pendingCuts
	for _, first := range slices.Backward(names) {
		if first.After(moment) {
			continue
		}
		if !read.visitFrom(first.Add(cutsPeriod), visit) {
			return nil
		}
		found, err := a.readCuts(ctx, first)
		switch {
		case errors.Is(err, ErrNoObject): // it was merged into an earlier one meanwhile, or is too old
		case err == nil:
			read.add(found, moment)
		case read.visitFrom(time.Time{}, visit):
			return err
		default: // visit has stopped at a cut that was read before, so the unreadable object does not matter
			return nil
		}
	}
	read.visitFrom(time.Time{}, visit)
	return nil
}

// pendingCuts are cuts that were read and not visited yet, oldest first.
type pendingCuts []pendingCut

type pendingCut struct {
	*Cut
	metadata *ClusterMetadata
}

// add adds the cuts of one archive object, except those after moment. It sorts by time again, because objects may
// overlap.
func (p *pendingCuts) add(found *Cuts, moment time.Time) {
	for i := range found.Cuts {
		if !found.Cuts[i].Time.After(moment) {
			*p = append(*p, pendingCut{&found.Cuts[i], &found.ClusterMetadata})
		}
	}
	slices.SortStableFunc(*p, func(a, b pendingCut) int { return a.Time.Compare(b.Time) })
}

// visitFrom removes the pending cuts at or after the time from, and calls visit with each, newest first. It stops and
// returns false as soon as visit returns false.
func (p *pendingCuts) visitFrom(from time.Time, visit func(cut *Cut, meta *ClusterMetadata) bool) bool {
	for n := len(*p) - 1; n >= 0 && !(*p)[n].Time.Before(from); n-- {
		last := (*p)[n]
		if *p = (*p)[:n]; !visit(last.Cut, last.metadata) {
			return false
		}
	}
	return true
}

// CutAt returns the newest cut at or before a moment. The error wraps [ErrNoCut] if there is none.
func (a *Archive) CutAt(ctx context.Context, moment time.Time) (cut *Cut, meta *ClusterMetadata, err error) {
	err = a.CutsBefore(ctx, moment, func(c *Cut, metadata *ClusterMetadata) bool {
		cut, meta = c, metadata
		return false
	})
	if err == nil && cut == nil {
		err = ErrNoCut
	}
	return cut, meta, err
}

// NewestMoment returns the time to pass to [Archive.PlanAt] in order to restore the latest data. That is normally now,
// the caller's wall-clock time.
//
// If restore points (cuts) are dated after now, one of two clocks is wrong. If the cluster's clock was ahead and has
// been corrected, those cuts hold older data, and the result is still now. If the caller's clock is behind, they are
// the latest, and the result is the time of the last one. The shards' log indexes tell the two cases apart.
func (a *Archive) NewestMoment(ctx context.Context, now time.Time) (time.Time, error) {
	last, _, err := a.CutAt(ctx, now.AddDate(100, 0, 0))
	if err != nil || !last.Time.After(now) {
		return now, err
	}
	before, _, err := a.CutAt(ctx, now)
	if errors.Is(err, ErrNoCut) || err == nil && hasMore(last, before) {
		return last.Time, nil
	}
	return now, err
}

// hasMore reports whether cut includes changes that the cut than lacks. One shard with a higher log index proves that,
// because of two cuts, one always includes everything that the other does.
func hasMore(cut, than *Cut) bool {
	indexes := make(map[katakv.ShardID]katakv.Index, len(than.Shards))
	for _, p := range than.Shards {
		indexes[p.Shard] = p.Index
	}
	return slices.ContainsFunc(cut.Shards, func(p Position) bool { return p.Index > indexes[p.Shard] })
}

// cutObjects returns the times in the names of all objects with cuts, in ascending order.
func (a *Archive) cutObjects(ctx context.Context) ([]time.Time, error) {
	var times []time.Time
	err := a.list(ctx, cutsFolder, "", func(name string, _ int64) bool {
		if t, err := time.Parse(cutsFormat, name); err == nil {
			times = append(times, t)
		}
		return true
	})
	return times, err
}

// readCuts reads the object of cuts (restore points) that is named after the time first, and checks that their times
// ascend.
func (a *Archive) readCuts(ctx context.Context, first time.Time) (*Cuts, error) {
	name := cutsName(first)
	body, err := a.get(ctx, name)
	if err != nil {
		return nil, err
	}
	found := &Cuts{}
	if err := json.Unmarshal(body, found); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for i := range found.Cuts {
		if i > 0 && !found.Cuts[i].Time.After(found.Cuts[i-1].Time) {
			return nil, fmt.Errorf("%s: its restore points are out of order", name)
		}
	}
	return found, nil
}
