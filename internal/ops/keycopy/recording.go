package keycopy

import "sync"

// recordingCapacityFactor multiplies the limits on waiting changes of all lanes while a key is read in pages. That read
// waits for the follower. So the follower must not block on a full lane whose worker is the reader, or waits for it.
const recordingCapacityFactor = 8

// recording keeps the changes of a key while it is read in pages. The lane gets them as well.
type recording struct {
	queue *queue
	lane  *lane
	key   Key
	// replaces is set if the lane no longer needs the changes that were taken.
	replaces bool
	followed bool // the key was followed before

	mu struct {
		sync.Mutex
		changes []*change
		// replaced is the offset of the latest change without commands; unplaced is set if one had no offset either.
		replaced int64
		unplaced bool
	}
}

// record begins to record the changes of a key. Only the worker of its lane may call it, and must call stop.
func (q *queue) record(key Key, replaces bool) *recording {
	l := q.lane(key)
	r := &recording{queue: q, lane: l, key: key, replaces: replaces, followed: l.follows(key)}
	l.follow(key, true) // the feed has the commands only for keys that are followed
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
	r.lane.follow(r.key, r.followed)
}

// capacityFactor returns the factor for the limits on waiting changes.
func (q *queue) capacityFactor() int {
	if q.recordings.Load() > 0 {
		return recordingCapacityFactor
	}
	return 1
}

// add records an entry if it changes the key.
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

// take returns the changes after one offset up to another, each once. It returns false if the key may also have changed
// in another way.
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
	if r.replaces && len(taken) > 0 {
		r.lane.takeChanges(r.key, upTo)
		signal(r.lane.widened)
	}
	return taken, ok
}
