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
	history  string // names the changes that the offset counts
	offset   int64  // behind it
}

// lane is the partition of the queue that one worker processes.
type lane struct {
	added chan struct{} // has an element when keys may wait
	taken chan struct{} // signaled when capacity may have become free
	// widened is signaled when the capacity for changes, but not for scanned keys, may have grown; see
	// recordingCapacityFactor.
	widened   chan struct{}
	recording atomic.Pointer[recording] // of the key that the worker reads in pages

	mu struct {
		sync.Mutex
		waiting []entry
		places  map[Key]uint64 // the number of each waiting entry, but for those with a change
		working uint64         // the number of the first entry in work; 0: none
		// followed are the large collections whose changes are executed. Only the lane's worker changes their states.
		followed map[Key]*followed
		bytes    int // of waiting changes and values
	}
}

// followed is the state of a large collection at the target.
type followed struct {
	history string // "": the state is unknown
	offset  int64  // the target has all changes up to here
	expires int64  // in Unix milliseconds; 0: never
	read    uint64 // the target has what the entries up to this number are about
	bytes   int    // of the value when it was last read
}

// add adds an entry to the lane. If the key waits to be read already, that entry serves for both. A change is kept only
// if the key is followed; else the key is read. It returns false if too many entries wait.
func (l *lane) add(q *queue, e entry) bool {
	if e.task == taskWrite {
		return l.addWritten(q, e)
	}
	limit, factor := maxWaitingScanned, 1
	if e.task >= taskChanged {
		limit, factor = maxWaitingChanged, q.capacityFactor()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.change != nil && l.mu.followed[e.key] == nil {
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
		if e.change == nil || earlier.task == taskChanged { // it will be read as it is then, with all changes before
			earlier.task, earlier.latest = max(earlier.task, min(e.task, taskChanged)), e.number
			return true
		}
	}
	if e.change == nil {
		l.mu.places[e.key] = e.number
	} else {
		l.mu.bytes += e.size()
	}
	l.mu.waiting = append(l.mu.waiting, e)
	return true
}

// size returns how many bytes an entry has of a change, or of values.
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

// follows reports whether the changes of a key are executed.
func (l *lane) follows(key Key) bool { return l.state(key) != nil }

// state returns the state of a key that is followed, or nil.
func (l *lane) state(key Key) *followed {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.followed[key]
}

// follow begins or ends to follow a key: as long as it is followed, its changes are executed on the target, instead of
// copying it again.
func (l *lane) follow(key Key, begin bool) *followed {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !begin {
		delete(l.mu.followed, key)
		return nil
	}
	if l.mu.followed[key] == nil {
		l.mu.followed[key] = &followed{}
	}
	return l.mu.followed[key]
}

// beginReading is called before a followed key is read, with all changes until then. So the entry by which it waits to
// be copied is removed: changes that come from now on are executed, instead of copying all of it again.
func (l *lane) beginReading(key Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	number, waits := l.mu.places[key]
	if !waits {
		return
	}
	if at := l.find(number); l.mu.waiting[at].task >= taskCopy {
		l.mu.waiting = slices.Delete(l.mu.waiting, at, at+1)
		delete(l.mu.places, key)
	}
}

// find returns the index in mu.waiting of the entry with a number, by binary search: numbers grow along a lane.
func (l *lane) find(number uint64) int {
	return sort.Search(len(l.mu.waiting), func(i int) bool { return l.mu.waiting[i].number >= number })
}

// take waits for entries of a lane and returns some, at most n. Either all are for taskWrite, or none is. Those of one
// key either all have changes, or it is one without. They are in work until done is called.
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

// tryTake is take without waiting.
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
		if l.mu.places[e.key] == e.number { // else it waits once more, behind what a transaction has written
			delete(l.mu.places, e.key)
		}
	}
	l.mu.working = batch[0].number
	return batch
}

// takeChanges takes the waiting changes of a followed key up to an offset. It returns false if the key waits to be read
// again or written: then its changes do not matter.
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

// done ends the work on what take returned.
func (l *lane) done() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.working = 0
}
