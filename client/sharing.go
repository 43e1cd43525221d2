package client

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
)

const (
	// maxSeparateExchanges is how many exchanges of quick calls may run with one node in parallel, each on a connection
	// of its own. Further calls wait and then share a connection. While an exchange is shared, no second one runs
	// in parallel, so that more calls join the next.
	maxSeparateExchanges = 4

	// maxWaitToShare is how long calls wait for a running exchange. After that it counts as slow, and another
	// connection is used.
	maxWaitToShare = time.Millisecond

	// maxSharedBytes is the largest batch that shares a connection. Larger ones would delay the others.
	maxSharedBytes = 8 << 10
)

// sharing pipelines the quick calls of different goroutines to one node automatically. An exchange is one round trip:
// commands are written, then their replies are read. Under load, calls share an exchange, so that each system call
// serves several of them, here and at the node. Reads and writes have separate instances, because writes take longer.
type sharing struct {
	node *node

	mu struct {
		sync.Mutex
		running    int // exchanges under way
		waiting    []*sharedCalls
		shared     bool        // the last exchange served several waiting batches
		extraTimer *time.Timer // starts another exchange for calls that wait too long; nil before its first use
	}
}

// sharedCalls is a batch of calls that waits for an exchange shared with others.
type sharedCalls struct {
	out      []byte // the encoded commands
	timeout  time.Duration
	reliable bool
	answers  []answer      // one for each command
	state    atomic.Uint32 // sharedWaiting, sharedSent or sharedCancelled
	release  func()        // must be called if the caller stops waiting after the commands were sent
	done     chan struct{} // receives one element when all answers have arrived
}

type answer struct {
	value Value
	err   error
}

// The states of sharedCalls.
const (
	sharedWaiting uint32 = iota
	sharedSent
	sharedCancelled
)

// canShare reports whether the batch may share a connection with those of other goroutines. It must be small, and have
// only constant-time commands that do not block: replies come in order, so one slow command would delay all others.
func (b *nodeBatch) canShare() bool {
	if b.bytes > maxSharedBytes {
		return false
	}
	for _, k := range b.calls {
		if info, _ := lookupCommand(k.args); info == nil || !info.constantTime || k.blockFor > 0 {
			return false
		}
	}
	return true
}

// exchangeShared queues a batch for a round trip that it shares with the batches of other goroutines, waits for the
// replies, and records them. If ctx ends, it returns at once and the other batches continue.
func (e *execution) exchangeShared(ctx context.Context, b *nodeBatch) {
	s := &sharedCalls{answers: make([]answer, len(b.calls)), done: make(chan struct{}, 1)}
	s.timeout, s.reliable = e.attemptTimeout(b.calls)
	var args [][]byte
	token := e.token() // the session token, for read-your-writes; nil without a session
	for _, k := range b.calls {
		args = k.frame(args[:0], &e.set, token)
		s.out = resp.AppendCommand(s.out, args...)
	}
	b.sharing().join(s)
	select {
	case <-s.done:
		for i, k := range b.calls {
			e.recordReply(b, k, s.answers[i].value, s.answers[i].err)
		}
	case <-ctx.Done():
		// This races with the sender's swap to sharedSent. If the cancellation wins, the commands are never sent, and
		// so are certainly not applied. Otherwise release tells the sender that one caller fewer is waiting.
		unsent := s.state.CompareAndSwap(sharedWaiting, sharedCancelled)
		if !unsent {
			s.release()
		}
		e.failAll(b, b.calls, &ConnError{Addr: b.node.addr, Doing: "receive", Unsent: unsent, Err: causeOf(ctx)})
	}
}

// sharing returns the node's queue for this batch: that of writes if any call writes, so that reads do not wait for
// writes to commit.
func (b *nodeBatch) sharing() *sharing {
	if slices.ContainsFunc(b.calls, func(k *call) bool { return k.writes }) {
		return &b.node.writes
	}
	return &b.node.reads
}

// tryBegin reports whether a batch may start at once, on a connection of its own. That is so while the
// number of exchanges (round trips) in flight is below the limit. The caller must then call [sharing.end]
// afterwards. Otherwise it queues the batch with [sharing.join], to share an exchange with others.
func (s *sharing) tryBegin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.running >= s.maxRunningLocked() {
		return false
	}
	s.mu.running++
	return true
}

// end finishes an exchange that [sharing.tryBegin] allowed. If batches have queued meanwhile, a new
// goroutine sends them, so that the caller can return its own result.
func (s *sharing) end() {
	if s.continueOrStop() {
		go s.run()
	}
}

// maxRunningLocked returns how many exchanges may run in parallel. Once batches are being combined it is one, so that
// more of them accumulate for the next exchange.
func (s *sharing) maxRunningLocked() int {
	if s.mu.shared {
		return 1
	}
	return maxSeparateExchanges
}

// join queues a batch for a shared exchange (one round trip for several batches). If the number of exchanges in flight
// is below the limit, it starts a goroutine that sends the queue. Otherwise the next exchange to finish sends it, and
// the first batch in the queue starts a timer in case all running exchanges are slow.
func (s *sharing) join(calls *sharedCalls) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.waiting = append(s.mu.waiting, calls)
	switch {
	case s.mu.running < s.maxRunningLocked():
		s.mu.running++
		go s.run()
	case len(s.mu.waiting) == 1:
		s.startExtraLaterLocked()
	}
}

// startExtraLaterLocked starts or resets the timer that bounds the wait in the queue. If batches are still queued after
// maxWaitToShare, the timer sends them on another connection, even above the limit of parallel exchanges. So one slow
// round trip does not hold up all other calls to the node.
func (s *sharing) startExtraLaterLocked() {
	if s.mu.extraTimer != nil {
		s.mu.extraTimer.Reset(maxWaitToShare)
		return
	}
	s.mu.extraTimer = time.AfterFunc(maxWaitToShare, func() {
		s.mu.Lock()
		late := len(s.mu.waiting) > 0
		if late {
			s.mu.running++
		}
		s.mu.Unlock()
		if late {
			s.run()
		}
	})
}

// run sends the queued batches, one shared exchange after another, until the queue is empty or too many exchanges run
// in parallel. The caller has counted it in running.
func (s *sharing) run() {
	for again := true; again; again = s.continueOrStop() {
		runtime.Gosched() // lets goroutines that are about to call join this exchange
		if batch := s.take(); len(batch) > 0 {
			s.node.exchange(batch)
		}
	}
}

// continueOrStop is called after an exchange (a round trip to the node). It returns true if batches are queued and the
// limit of parallel exchanges allows the caller to send them. Otherwise the caller no longer counts as running.
func (s *sharing) continueOrStop() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.waiting) > 0 && s.mu.running <= s.maxRunningLocked() {
		return true
	}
	s.mu.running--
	if len(s.mu.waiting) > 0 {
		// The queue is left to the other running exchanges, which may be slow.
		s.startExtraLaterLocked()
	}
	return false
}

// take removes from the front of the queue the batches for one shared exchange (round trip): at least one, and as many
// as fit the limits of a round. Batches that cannot be retried (reliable) are not mixed with others, because an
// exchange has one timeout, and theirs must not end early.
func (s *sharing) take() []*sharedCalls {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, bytes, commands := 0, 0, 0
	for _, calls := range s.mu.waiting {
		bytes, commands = bytes+len(calls.out), commands+len(calls.answers)
		if n > 0 &&
			(calls.reliable != s.mu.waiting[0].reliable || bytes > maxRoundBytes || commands > maxRoundCommands) {
			break
		}
		n++
	}
	batch := slices.Clone(s.mu.waiting[:n])
	s.mu.waiting = slices.Delete(s.mu.waiting, 0, n)
	// Several queued batches indicate load, which lowers the limit of parallel exchanges; see maxRunningLocked.
	s.mu.shared = n > 1
	return batch
}

// exchange pipelines the batches of several callers over one connection, and hands each caller its replies. It skips
// batches whose callers have given up already. It runs under its own context, so that one caller's cancellation does
// not fail the others: that context is cancelled only when all callers have stopped waiting.
func (n *node) exchange(batch []*sharedCalls) {
	timeout := time.Duration(0)
	for _, s := range batch {
		timeout = max(timeout, s.timeout)
	}
	if batch[0].reliable {
		timeout = MaxCallTimeout // no caller waits longer
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	conn, err := n.take(ctx, timeout, batch[0].reliable, false)
	if err != nil {
		for _, s := range batch {
			for i := range s.answers {
				s.answers[i].err = err
			}
			s.done <- struct{}{}
		}
		return
	}
	defer n.put(conn, false)
	var waiting atomic.Int32
	waiting.Store(1) // for this function, until all commands are buffered
	leave := func() {
		if waiting.Add(-1) == 0 {
			cancel()
		}
	}
	going, commands := batch[:0], 0
	for _, s := range batch {
		// Set release and count the caller before the swap: from then on, the caller may call release at any time.
		s.release = leave
		waiting.Add(1)
		if !s.state.CompareAndSwap(sharedWaiting, sharedSent) {
			waiting.Add(-1)
			continue
		}
		conn.buffer(s.out, len(s.answers))
		going, commands = append(going, s), commands+len(s.answers)
	}
	leave()
	// Replies arrive in the order of the commands: the next one is answer number next of going[at].
	at, next := 0, 0
	conn.exchange(ctx, commands, func(value Value, err error) {
		s := going[at]
		s.answers[next] = answer{value, err}
		if next++; next == len(s.answers) {
			at, next = at+1, 0
			s.done <- struct{}{}
		}
	})
}
