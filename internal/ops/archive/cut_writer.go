package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

const (
	// maxCutsBytes limits the cuts that are merged into one object, which a restore has to read as a whole.
	maxCutsBytes = 256 << 10
	// deletionsPerCut is how many merged objects are deleted with each new cut: more than are added, and too few to
	// delay the next cut.
	deletionsPerCut = 2
	// maxMerged limits the objects that wait for their deletion, if the store refuses that. Further ones remain.
	maxMerged = 1024
)

// CutWriter stores cuts, each as an object of its own: some stores allow only one write a second to a name. To keep the
// objects few, it then writes the cuts of a minute under the name of the first one, and deletes the others.
type CutWriter struct {
	archive *Archive
	open    Cuts // not merged yet
	size    int  // of the JSON of the open cuts
	// merged are the times of objects that are to be deleted, oldest first.
	merged []time.Time
	// witness is the time of the object that [CutWriter.Check] expects to find; zero: none was stored. After each check
	// it advances to closed, the newest object that no merge will rewrite. A rewrite would hide the object's loss.
	witness, closed time.Time
}

// NewCutWriter returns a writer that has stored nothing.
func NewCutWriter(a *Archive) *CutWriter { return &CutWriter{archive: a} }

// Add stores a cut (a restore point) at once, as an object of its own. To keep the objects few, it also collects the
// cuts in a group, and merges the group into one object when it ends. A group ends after cutsPeriod, at maxCutsBytes,
// with a new cluster map, or at a cut that is not later than the last one: the clock may have been set back.
func (w *CutWriter) Add(ctx context.Context, cut Cut, meta *ClusterMetadata) error {
	cut.Time = cut.Time.UTC().Truncate(time.Millisecond)
	size, err := w.put(ctx, &Cuts{ClusterMetadata: *meta, Cuts: []Cut{cut}})
	if err != nil {
		return err
	}
	if open := w.open.Cuts; len(open) == 0 || !cut.Time.After(open[len(open)-1].Time) ||
		cut.Time.Sub(open[0].Time) >= cutsPeriod || w.size >= maxCutsBytes || w.open.Epoch != meta.Epoch {
		// No merge will rewrite the ended group's first object again, so it can be the next witness.
		if w.merge(ctx, cut.Time); len(open) > 0 {
			w.closed = open[0].Time
		}
		w.open, w.size = Cuts{ClusterMetadata: *meta}, 0
	}
	w.open.Cuts, w.size = append(w.open.Cuts, cut), w.size+size
	// The witness is the object that Check reads to detect that the store has lost restore points.
	if w.witness.IsZero() {
		w.witness = cut.Time
	}
	// Objects that a merge has replaced are deleted a few at a time, so that the next cut is not delayed.
	for i := 0; i < deletionsPerCut && len(w.merged) > 0 && w.archive.remove(ctx, cutsName(w.merged[0])) == nil; i++ {
		w.merged = w.merged[1:]
	}
	return nil
}

// merge rewrites the collected cuts (restore points) as one object under the first one's name, and queues the objects
// of the others for deletion. If the write fails, the single objects remain, which costs only space.
//
// next is the time of the following cut, which is already stored. If it is not later than all collected cuts, it may
// have the name of one of them, and nothing is merged: the merge would overwrite or delete it.
func (w *CutWriter) merge(ctx context.Context, next time.Time) {
	open := w.open.Cuts
	if len(open) < 2 || !next.After(open[len(open)-1].Time) || len(w.merged) >= maxMerged {
		return
	}
	if _, err := w.put(ctx, &w.open); err == nil {
		for _, cut := range open[1:] {
			w.merged = append(w.merged, cut.Time)
		}
	}
}

// put stores cuts (restore points) as one JSON object that is named after the time of the first, and replaces any
// object of that name. size is that of the JSON, before compression.
func (w *CutWriter) put(ctx context.Context, cuts *Cuts) (size int, err error) {
	body, err := json.Marshal(cuts)
	if err != nil {
		return 0, fmt.Errorf("encode a cut: %w", err)
	}
	_, err = w.archive.put(ctx, cutsName(cuts.Cuts[0].Time), body)
	return len(body), err
}

// Check detects, with one request, that the store has lost restore points. It reads one object, the witness, that this
// writer had stored by the time of the previous call. If that is missing or damaged, the error wraps [ErrLost], and the
// writer starts afresh.
func (w *CutWriter) Check(ctx context.Context) error {
	if w.witness.IsZero() {
		return nil
	}
	_, err := w.archive.get(ctx, cutsName(w.witness))
	switch err = w.archive.asLoss(ctx, err); {
	// The next witness is the newest object that no merge will rewrite, since a rewrite would hide its loss.
	case err == nil && !w.closed.IsZero():
		w.witness = w.closed
	case errors.Is(err, ErrLost):
		*w = CutWriter{archive: w.archive}
	}
	return err
}
