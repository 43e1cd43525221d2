package keycopy

import (
	"context"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// change is what has changed one key of the source, as commands to execute together: the one that a master has
// replicated, or those that write the elements that have changed in a KataKV cluster.
type change struct {
	commands [][][]byte
	history  string // the replication id that offset belongs to
	offset   int64  // after the change
}

// lane is the partition of the queue that one worker processes.
type lane struct {
	added chan struct{} // has an element when keys may wait
	taken chan struct{} // signaled when capacity may have become free
	// widened is signaled when the capacity for changes, but not for scanned keys, may have grown; see
	// recordingCapacityFactor.
	widened   chan struct{}
	recording atomic.Pointer[recording] // of the key that the worker reads in pages
	scanned   atomic.Int64              // counts the unfinished entries that have the flag scanned

	mu struct {
		sync.Mutex
		waiting []entry
		places  map[Key]uint64 // the number of the entry by which a key waits to be read
		working uint64         // the number of the first entry of the batch in progress; 0: none
		// workingScanned is how many entries of that batch have the flag scanned.
		workingScanned int64
		// replayed has the replayed keys: large values whose changes are executed on the target as commands. Only
		// the lane's worker changes their states.
		replayed map[Key]*replayState
		bytes    int // of waiting changes and values
	}
}

// replayState is the state at the target of a replayed key: a large value whose changes are executed there as
// commands, instead of copying it again.
type replayState struct {
	history string // the replication id that offset belongs to; "": the state is unknown
	offset  int64  // the target has all changes up to here
	expires int64  // in Unix milliseconds; 0: never
	read    uint64 // the last full copy includes the changes of all queue entries up to this number
	bytes   int    // of the value when it was last read
}

// add queues an entry in one worker's partition of the queue, or returns false if that is full. If the key already
// waits to be read, the entries are merged, and the stronger task wins. The commands of a change are kept only for a
// replayed key (a large value); any other key is read again.
func (l *lane) add(q *queue, e entry) bool {
	if e.task == taskWrite {
		return l.addWritten(q, e)
	}
	// Scans get a much lower limit than changes, so that a scan cannot block replication.
	limit, factor := maxWaitingScanned, 1
	if e.task >= taskChanged {
		limit, factor = maxWaitingChanged, q.capacityFactor()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.change != nil && l.mu.replayed[e.key] == nil {
		e.task, e.change = taskChanged, nil
	}
	number, waits := l.mu.places[e.key]
	if (!waits || e.change != nil) && (len(l.mu.waiting) >= factor*limit || l.mu.bytes >= factor*maxChangeBytes) {
		return false
	}
	e.number = q.number(e.key, e.task)
	e.latest = e.number
	if waits {
		earlier := &l.mu.waiting[l.find(number)]
		// The waiting read will see this change too. But a waiting scan or comparison does not copy a replayed key, so
		// commands must then be queued separately.
		if e.change == nil || earlier.task == taskChanged {
			earlier.task, earlier.latest = max(earlier.task, min(e.task, taskChanged)), e.number
			return true
		}
	}
	if e.change == nil {
		l.mu.places[e.key] = e.number
	} else {
		l.mu.bytes += e.size()
	}
	if e.scanned {
		l.scanned.Add(1)
	}
	l.mu.waiting = append(l.mu.waiting, e)
	return true
}

// size estimates the memory of an entry's values or commands, for the limits of lanes and batches. The constants
// approximate the overhead of each value and each argument.
func (e *entry) size() int {
	size := 0
	for i := range e.written {
		size += len(e.written[i].key) + len(e.written[i].value.Payload) + 64
	}
	if e.change == nil {
		return size
	}
	for _, args := range e.change.commands {
		for _, arg := range args {
			size += len(arg) + 24
		}
	}
	return size
}

// isReplayed reports whether a key's changes are replayed on the target as commands.
func (l *lane) isReplayed(key Key) bool { return l.state(key) != nil }

// state returns the state of a replayed key, or nil for any other key.
func (l *lane) state(key Key) *replayState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.replayed[key]
}

// setReplayed starts or stops the replay of a key, and returns its state, or nil when stopping. While a key is
// replayed, its changes are executed on the target as commands, instead of copying it again. An existing state is kept.
func (l *lane) setReplayed(key Key, begin bool) *replayState {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !begin {
		delete(l.mu.replayed, key)
		return nil
	}
	if l.mu.replayed[key] == nil {
		l.mu.replayed[key] = &replayState{}
	}
	return l.mu.replayed[key]
}

// beginReading is called just before a replayed key is copied whole. It removes the key's waiting copy, which that read
// makes redundant. Otherwise later changes would be merged into the waiting entry and cause another full copy, instead
// of being replayed as commands. A waiting comparison stays.
func (l *lane) beginReading(key Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	number, waits := l.mu.places[key]
	if !waits {
		return
	}
	if at := l.find(number); l.mu.waiting[at].task >= taskCopy {
		l.scanned.Add(-countScanned(l.mu.waiting[at : at+1]))
		l.mu.waiting = slices.Delete(l.mu.waiting, at, at+1)
		delete(l.mu.places, key)
	}
}

// find returns the index in mu.waiting of the entry with a number, by binary search: numbers grow along a lane.
func (l *lane) find(number uint64) int {
	return sort.Search(len(l.mu.waiting), func(i int) bool { return l.mu.waiting[i].number >= number })
}

// take blocks until the lane has entries, and returns the next batch of at most n for its worker; see tryTake. It wakes
// a producer that waits for capacity. The batch counts as unfinished until done is called.
func (l *lane) take(ctx context.Context, n int) ([]entry, error) {
	for {
		if batch := l.tryTake(n); len(batch) > 0 {
			signal(l.taken)
			return batch, nil
		}
		select {
		case <-l.added:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// tryTake removes the next batch of at most n entries from a worker's lane, or returns nil if none wait. The worker
// handles different kinds of entries separately, so the batch ends where mixing them would lose their order. Either all
// entries are taskWrite, up to about batchBytes, or none is. And no key has both commands to replay and an entry to
// read it.
func (l *lane) tryTake(n int) []entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	n = min(n, len(l.mu.waiting))
	if n == 0 {
		return nil
	}
	executes, bytes := map[Key]bool{}, 0
	for i, e := range l.mu.waiting[:n] {
		if (e.task == taskWrite) != (l.mu.waiting[0].task == taskWrite) || bytes >= batchBytes {
			n = i
			break
		}
		if e.task == taskWrite {
			bytes += e.size()
			continue
		}
		if before, taken := executes[e.key]; taken && before != (e.change != nil) {
			n = i
			break
		}
		executes[e.key] = e.change != nil
	}
	batch := append([]entry{}, l.mu.waiting[:n]...)
	if l.mu.waiting = l.mu.waiting[n:]; len(l.mu.waiting) == 0 {
		l.mu.waiting = nil // frees the memory of what was taken
	}
	for _, e := range batch {
		l.mu.bytes -= e.size()
		if l.mu.places[e.key] == e.number { // otherwise the place belongs to another entry of the key
			delete(l.mu.places, e.key)
		}
	}
	l.mu.working, l.mu.workingScanned = batch[0].number, countScanned(batch)
	return batch
}

// takeChanges removes and returns the queued changes of a replayed key up to an offset, ahead of the lane's order. The
// worker calls it after reading the key at that offset. It returns false and removes nothing if a full copy or write of
// the key is queued, which supersedes the changes.
func (l *lane) takeChanges(key Key, offset int64) ([]entry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if number, waits := l.mu.places[key]; waits && l.mu.waiting[l.find(number)].task == taskChanged {
		return nil, false
	}
	if slices.ContainsFunc(l.mu.waiting, func(e entry) bool { return e.writes(key) }) {
		return nil, false
	}
	var taken []entry
	l.mu.waiting = slices.DeleteFunc(l.mu.waiting, func(e entry) bool {
		if e.key != key || e.change == nil || e.change.offset > offset {
			return false
		}
		taken = append(taken, e)
		l.mu.bytes -= e.size()
		return true
	})
	return taken, true
}

// done marks the batch that take returned as finished.
func (l *lane) done() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.scanned.Add(-l.mu.workingScanned)
	l.mu.working, l.mu.workingScanned = 0, 0
}

// countScanned returns how many entries come from a scan of the source.
func countScanned(entries []entry) (n int64) {
	for i := range entries {
		if entries[i].scanned {
			n++
		}
	}
	return n
}
