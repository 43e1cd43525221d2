package keycopy

import "sync"

// recordingCapacityFactor multiplies the limits on waiting changes of all lanes while a key is read in pages. That read
// waits for the change source. So the change source must not block on a full lane whose worker is the reader, or waits
// for the reader.
const recordingCapacityFactor = 8

// recording keeps the changes of a key while it is read in pages. The lane gets them as well.
type recording struct {
	queue *queue
	lane  *lane
	key   Key
	// replaces is set if the lane no longer needs the changes that were taken.
	replaces bool
	replayed bool // the key was a replayed key before the recording

	mu struct {
		sync.Mutex
		changes []*change
		// replaced is the offset of the latest change without commands; unplaced is set if one had no offset either.
		replaced int64
		unplaced bool
	}
}

// record starts recording the changes of a key for a paged read, which applies them between its pages. It also raises
// the capacity of all lanes and wakes blocked producers, since the read waits for those changes; see
// recordingCapacityFactor. replaces says that the value will be written to the target, so the lane may drop the changes
// that the read applies. Only the worker of the key's lane may call it, and must call stop.
func (q *queue) record(key Key, replaces bool) *recording {
	l := q.lane(key)
	r := &recording{queue: q, lane: l, key: key, replaces: replaces, replayed: l.isReplayed(key)}
	l.setReplayed(key, true) // the feed queues commands only for replayed keys
	l.recording.Store(r)
	q.recordings.Add(1)
	for _, l := range q.lanes {
		signal(l.widened)
	}
	return r
}

func (r *recording) stop() {
	r.queue.recordings.Add(-1)
	r.lane.recording.Store(nil)
	r.lane.setReplayed(r.key, r.replayed)
}

// capacityFactor returns the factor for the limits on waiting changes.
func (q *queue) capacityFactor() int {
	if q.recordings.Load() > 0 {
		return recordingCapacityFactor
	}
	return 1
}

// add records a queue entry if it changes the key that is being read in pages. Commands are kept, to be applied between
// pages. For a write of the whole value, or a change without commands, it keeps only what [recording.take] needs to
// invalidate the read.
func (r *recording) add(e *entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case e.task == taskWrite:
		for _, w := range e.written {
			if (Key{e.key.Database, w.key}) == r.key {
				r.mu.replaced = max(r.mu.replaced, w.offset)
			}
		}
	case e.key != r.key:
	case e.change != nil:
		r.mu.changes = append(r.mu.changes, e.change)
	case e.task == taskChanged:
		r.mu.unplaced = true
	}
}

// forget drops the changes so far, which the first page will include.
func (r *recording) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.changes, r.mu.unplaced = nil, false
}

// take returns the recorded changes with offsets in (after, upTo], each once, for a paged read to apply before its next
// page. It returns false if the key may also have changed in a way that has no commands, which invalidates the read.
func (r *recording) take(after, upTo int64) (taken []*change, ok bool) {
	r.mu.Lock()
	ok = !r.mu.unplaced && r.mu.replaced <= after
	var later []*change
	for _, c := range r.mu.changes {
		if c.offset > upTo {
			later = append(later, c)
		} else if c.offset > after { // the feed repeats changes after a broken connection
			taken, after = append(taken, c), c.offset
		}
	}
	r.mu.changes = later
	r.mu.Unlock()
	// The value that will be written includes these changes, so the lane can drop them. That frees capacity while its
	// worker is busy with this read.
	if r.replaces && len(taken) > 0 {
		r.lane.takeChanges(r.key, upTo)
		signal(r.lane.widened)
	}
	return taken, ok
}
