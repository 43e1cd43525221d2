package indexing

import (
	"slices"
	"sync"

	"github.com/katakv/katakv/internal/base/semaphore"
)

// stateLock is an [indexer.StateLock]. The zero value is free.
type stateLock struct {
	mu   sync.Mutex
	held bool
	// waiting has a semaphore for each waiting caller, the oldest first. Its token is in use until the caller's turn.
	waiting []semaphore.Semaphore
}

// Acquire implements [indexer.StateLock].
func (l *stateLock) Acquire(queued func(), goOn func() bool) bool {
	turn := l.enqueue(queued)
	if turn == nil || turn.Acquire(goOn) {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.Index(l.waiting, turn)
	if at < 0 { // the turn has come meanwhile
		l.releaseLocked()
	} else {
		l.waiting = slices.Delete(l.waiting, at, at+1)
	}
	return false
}

// enqueue returns the semaphore for which the caller must wait, or nil if it has the lock.
func (l *stateLock) enqueue(queued func()) semaphore.Semaphore {
	l.mu.Lock()
	defer l.mu.Unlock()
	queued()
	if !l.held {
		l.held = true
		return nil
	}
	turn := make(semaphore.Semaphore, 1)
	turn <- struct{}{}
	l.waiting = append(l.waiting, turn)
	return turn
}

// Release implements [indexer.StateLock].
func (l *stateLock) Release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.releaseLocked()
}

func (l *stateLock) releaseLocked() {
	l.held = len(l.waiting) > 0
	if l.held {
		l.waiting[0].Release()
		l.waiting = slices.Delete(l.waiting, 0, 1)
	}
}
