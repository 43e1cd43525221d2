package keycopy

import (
	"context"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/command"
)

const (
	// maxWaitingScanned bounds the keys of a pass that wait in each lane: enough to keep a worker busy.
	maxWaitingScanned = 2048
	// maxWaitingChanged bounds the changed keys that wait in each lane, some 100 bytes each. Beyond it the stream of
	// changes is not read, and the source buffers it.
	maxWaitingChanged = 1 << 18
	// maxChangeBytes bounds the commands that wait in each lane.
	maxChangeBytes = 8 << 20
	// maxDirtyKeys bounds the dirty keys of all lanes together: those that have changed and must be compared again.
	maxDirtyKeys = 1 << 20
)

// task says what a worker does with a key. A higher task includes the lower ones, so merged entries keep the higher.
type task uint8

const (
	taskDelete  task = iota // delete it from the target if the source lacks it
	taskExtra               // the same, and count that as a difference
	taskCheck               // compare it, and copy it if it differs
	taskRecheck             // the same, after it has changed
	taskCopy                // copy it
	taskChanged             // copy it, as it has changed
	taskExecute             // replay the command that has changed it
	taskWrite               // write the values of a transaction from the CDC feed
)

// entry is a key that waits in a lane.
type entry struct {
	key    Key
	task   task
	number uint64  // entries are numbered in the order in which they came
	latest uint64  // the number of the last entry that was merged into this one
	change *change // for taskExecute
	// scanned is set if a scan of the source has added the entry, which thus counts for the progress report.
	scanned bool
	// written is for taskWrite. Its keys are in one transaction scope, and key is the first of them.
	written []written
}

// queue holds the keys to copy or to compare. It divides them into lanes, one for each worker, so that each key is
// worked on by one worker at a time. A key that waits already is not added again.
//
// Numbers say how far the work is: once finished() >= n, all that was added up to the n-th entry is done.
type queue struct {
	seed  maphash.Seed
	lanes []*lane
	// byScope is set if keys are assigned to lanes by transaction scope, so that one worker writes a transaction.
	byScope bool
	// recordings counts the keys that are being read in pages.
	recordings atomic.Int32

	mu struct {
		sync.Mutex
		last uint64 // the number of the latest entry, also of keys that waited already
		// dirty has the keys that changed since rotateDirty, each with the number of its latest change. It is nil until
		// the first rotateDirty.
		dirty    map[Key]uint64
		overflow bool // some changed keys did not fit into dirty
		// before is the previous dirty set. Differences that were found in its time may not be judged yet.
		before map[Key]uint64
		// whole has the number of the latest entry when a database was last emptied or swapped, or copied after that.
		whole map[int]uint64
	}
}

// newQueue returns an empty queue of keys to copy or compare, with one lane for each worker. The seed is for the hash
// that assigns keys to lanes. A lane's channels signal new entries (added), free capacity (taken), and more capacity
// for changes (widened). Its maps have the keys that wait to be read (places), and the large keys whose changes are
// executed on the target (replayed). whole records when a database was last flushed, swapped or copied.
func newQueue(lanes int) *queue {
	q := &queue{seed: maphash.MakeSeed()}
	q.mu.whole = map[int]uint64{}
	for range lanes {
		l := &lane{added: make(chan struct{}, 1), taken: make(chan struct{}, 1), widened: make(chan struct{}, 1)}
		l.mu.places, l.mu.replayed = map[Key]uint64{}, map[Key]*replayState{}
		q.lanes = append(q.lanes, l)
	}
	return q
}

// signal wakes the current or next receiver of a channel with capacity 1. It never blocks.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// lane returns the lane of a key.
func (q *queue) lane(key Key) *lane {
	if q.byScope {
		return q.lanes[maphash.Comparable(q.seed, scopeOf(key))%uint64(len(q.lanes))]
	}
	return q.lanes[maphash.Comparable(q.seed, key)%uint64(len(q.lanes))]
}

// add adds a key, and waits while too many wait before it.
func (q *queue) add(ctx context.Context, key Key, t task) error {
	return q.addEntry(ctx, entry{key: key, task: t})
}

// addScanned is add for a key that a scan of the source has found.
func (q *queue) addScanned(ctx context.Context, key Key, t task) error {
	return q.addEntry(ctx, entry{key: key, task: t, scanned: true})
}

// unfinishedScanned returns how many of those keys are waiting, or being worked on.
func (q *queue) unfinishedScanned() (keys int64) {
	for _, l := range q.lanes {
		keys += l.scanned.Load()
	}
	return keys
}

// addChange queues a key that a command has changed. If c is nil or cannot be replayed on this key, the key is read
// again instead.
func (q *queue) addChange(ctx context.Context, key Key, c *change) error {
	if c = c.of(key); c != nil {
		return q.addEntry(ctx, entry{key: key, task: taskExecute, change: c})
	}
	return q.add(ctx, key, taskChanged)
}

// addEntry queues an entry for the worker that owns its key, and blocks while that worker's lane is full. A paged read
// of the key that is in progress also gets the entry.
//
// It ignores staging keys, under which large values are assembled, at either side: they are neither copied nor
// compared, and a pass must not delete one that a worker is filling.
func (q *queue) addEntry(ctx context.Context, e entry) error {
	if e.task != taskWrite && command.IsStaging(e.key.Name) {
		return nil
	}
	l := q.lane(e.key)
	if r := l.recording.Load(); r != nil {
		r.add(&e)
	}
	var widened chan struct{}
	if e.task >= taskChanged {
		widened = l.widened
	}
	waited := false
	for ; !l.add(q, e); waited = true {
		select {
		case <-l.taken:
		case <-widened:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if waited { // pass the wake-up on: the change source of another master may be blocked too
		signal(widened)
	}
	signal(l.added)
	return nil
}

// compares reports whether a difference between the two sides counts.
func (t task) compares() bool { return t == taskExtra || t == taskCheck || t == taskRecheck }

// number returns the sequence number of a new entry. If the task stems from a change, it also marks the key dirty, so
// that it is compared again before the cutover. A full dirty set records an overflow instead, after which all keys are
// compared.
func (q *queue) number(key Key, t task) uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.last++
	if t >= taskChanged && q.mu.dirty != nil {
		if _, dirty := q.mu.dirty[key]; dirty || len(q.mu.dirty) < maxDirtyKeys {
			q.mu.dirty[key] = q.mu.last
		} else {
			q.mu.overflow = true
		}
	}
	return q.mu.last
}

// last returns the number of the latest entry.
func (q *queue) last() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.last
}

// finished returns the highest sequence number up to which all queued entries have been processed, in all lanes. Each
// lane works in order, so its oldest unfinished entry is the first of its batch in progress, or else the first that
// waits.
func (q *queue) finished() uint64 {
	finished := q.last()
	for _, l := range q.lanes {
		l.mu.Lock()
		switch {
		case l.mu.working > 0:
			finished = min(finished, l.mu.working-1)
		case len(l.mu.waiting) > 0:
			finished = min(finished, l.mu.waiting[0].number-1)
		}
		l.mu.Unlock()
	}
	return finished
}

// rotateDirty starts a new, empty set of dirty keys. It returns the previous set, and whether that has all keys that
// changed in its time.
func (q *queue) rotateDirty() (changed map[Key]uint64, complete bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	changed, complete = q.mu.dirty, !q.mu.overflow
	q.mu.before, q.mu.dirty, q.mu.overflow = q.mu.dirty, map[Key]uint64{}, false
	return changed, complete
}

// markDirty adds a key to the dirty set without a change, so that the next recheck before the cutover compares it. It
// is for keys whose comparison was postponed, or that can change unnoticed.
func (q *queue) markDirty(key Key) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch _, dirty := q.mu.dirty[key]; {
	case dirty, q.mu.dirty == nil:
	case len(q.mu.dirty) >= maxDirtyKeys:
		q.mu.overflow = true
	default:
		q.mu.dirty[key] = 0 // 0 precedes every entry, so the mark explains no difference
	}
}

// dirtyHalfFull reports whether it is time to compare the dirty keys, before their set overflows.
func (q *queue) dirtyHalfFull() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.mu.dirty) >= maxDirtyKeys/2
}

// changedSince reports whether a key has changed, or may have, after the entry with this number.
func (q *queue) changedSince(key Key, number uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return max(q.mu.dirty[key], q.mu.before[key], q.mu.whole[key.Database]) > number || q.mu.overflow
}

// replayedKeys returns the replayed keys of a database, from all lanes: the large values whose changes are executed on
// the target as commands.
func (q *queue) replayedKeys(database int) []Key {
	var keys []Key
	for _, l := range q.lanes {
		l.mu.Lock()
		for key := range l.mu.replayed {
			if key.Database == database {
				keys = append(keys, key)
			}
		}
		l.mu.Unlock()
	}
	return keys
}

// markDatabaseDirty records that any key of a database may have changed until now.
func (q *queue) markDatabaseDirty(database int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.last++
	q.mu.whole[database] = q.mu.last
}
