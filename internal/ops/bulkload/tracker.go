package bulkload

import (
	"errors"
	"fmt"
	"sync"

	"github.com/katakv/katakv/internal/base/invariant"
)

// tracker finds the position before which all records are finished, although workers finish batches out of order.
//
// Invariant: all records before progress().Position are finished.
type tracker struct {
	mu struct {
		sync.Mutex
		readTo      Position     // position up to which the stream was read
		openBatches [][]Position // by worker: where its unfinished batches begin, the oldest first
		counts      Progress     // without Position, Bad and Duplicates
		noteCounts  map[NoteKind]int
	}
}

func newTracker(workers int, from Position) *tracker {
	t := &tracker{}
	t.mu.readTo, t.mu.noteCounts = from, map[NoteKind]int{}
	t.mu.openBatches = make([][]Position, workers)
	return t
}

// beginBatch records that a batch of a worker begins with the line at a position. It must be called before advance
// passes that line.
func (t *tracker) beginBatch(worker int, at Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.openBatches[worker] = append(t.mu.openBatches[worker], at)
}

// advance records that the stream was read up to a position.
func (t *tracker) advance(to Position) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.readTo = to
}

// finishBatch records that a worker has finished its oldest batch.
func (t *tracker) finishBatch(worker int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	open := t.mu.openBatches[worker]
	invariant.Check(len(open) > 0, "worker %d ended a batch that did not begin", worker)
	t.mu.openBatches[worker] = append(open[:0], open[1:]...)
}

// count adds to the number of records.
func (t *tracker) count(records int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.counts.Records += int64(records)
}

// addNote counts a note for the user, such as a skipped line or a duplicate key, and keeps the first maxNotes of each
// kind. The next one is replaced by a single note that more were omitted.
func (t *tracker) addNote(n Note) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.noteCounts[n.Kind]++
	switch count := t.mu.noteCounts[n.Kind]; {
	case count <= maxNotes:
		t.mu.counts.Notes = append(t.mu.counts.Notes, n)
	case count == maxNotes+1:
		message := fmt.Sprintf("further %s lines are not listed", n.Kind)
		t.mu.counts.Notes = append(t.mu.counts.Notes, Note{Kind: NoteLimit, Message: message})
	}
}

// skip counts a bad line.
func (t *tracker) skip(cause error) {
	var line int64
	if e, ok := errors.AsType[*LineError](cause); ok {
		line, cause = e.Line, e.Err
	}
	t.addNote(Note{NoteSkipped, line, "skipped: " + cause.Error()})
}

// retry counts records that are sent again, and keeps the reason.
func (t *tracker) retry(records int, cause error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.counts.Retries += int64(records)
	t.mu.counts.Problem = cause.Error()
}

// progress returns the counts of a bulk load, and the position from which it can safely resume. Workers finish out of
// order, so that is the start of the oldest unfinished batch, or the read position if there is none.
func (t *tracker) progress() Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, notes := t.mu.counts, t.mu.noteCounts
	p.Position, p.Bad, p.Duplicates = t.mu.readTo, int64(notes[NoteSkipped]), int64(notes[NoteDuplicate])
	for _, open := range t.mu.openBatches {
		if len(open) > 0 && open[0].Bytes < p.Bytes {
			p.Position = open[0]
		}
	}
	return p
}
