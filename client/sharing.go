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
	// beside it, so that more calls join the next.
	maxSeparateExchanges = 4

	// maxWaitToShare is how long calls wait for a running exchange. After that it counts as slow, and another
	// connection is used.
	maxWaitToShare = time.Millisecond

	// maxSharedBytes is the largest batch that shares a connection. Larger ones would delay the others.
	maxSharedBytes = 8 << 10
)

// sharing runs quick calls to one node; reads and writes have one each, because writes take longer. Under load, calls
// share a connection, so that each system call serves several of them, here and at the node.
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

// canShare reports whether the calls may share a connection: they must be small and quick, because replies come in
// order.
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

// exchangeShared executes a batch in an exchange shared with others. If ctx ends, it returns at once and the others
// continue.
func (e *execution) exchangeShared(ctx context.Context, b *nodeBatch) {
	s := &sharedCalls{answers: make([]answer, len(b.calls)), done: make(chan struct{}, 1)}
	s.timeout, s.reliable = e.attemptTimeout(b.calls)
	var args [][]byte
	token := e.token()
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
		unsent := s.state.CompareAndSwap(sharedWaiting, sharedCancelled)
		if !unsent {
			s.release()
		}
		e.failAll(b, b.calls, &ConnError{Addr: b.node.addr, Doing: "receive", Unsent: unsent, Err: context.Cause(ctx)})
	}
}

func (b *nodeBatch) sharing() *sharing {
	if slices.ContainsFunc(b.calls, func(k *call) bool { return k.writes }) {
		return &b.node.writes
	}
	return &b.node.reads
}

// begin reports whether a batch may start at once, on a connection of its own. If so, the caller must call end after
// it.
func (s *sharing) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.running >= s.maxRunningLocked() {
		return false
	}
	s.mu.running++
	return true
}

func (s *sharing) end() {
	if s.continueOrStop() {
		go s.run()
	}
}

// maxRunningLocked returns how many exchanges may run in parallel.
func (s *sharing) maxRunningLocked() int {
	if s.mu.shared {
		return 1
	}
	return maxSeparateExchanges
}

// join adds a batch to the waiting ones, and starts an exchange if another one may run.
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

// startExtraLaterLocked starts one more exchange if batches still wait after maxWaitToShare.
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

// run executes shared exchanges until none is needed.
func (s *sharing) run() {
	for again := true; again; again = s.continueOrStop() {
		runtime.Gosched() // lets goroutines that are about to call join this exchange
		if batch := s.take(); len(batch) > 0 {
			s.node.exchange(batch)
		}
	}
}

// continueOrStop is called after an exchange. It reports whether the caller must run the next one; otherwise the
// exchange no longer counts as running.
func (s *sharing) continueOrStop() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.waiting) > 0 && s.mu.running <= s.maxRunningLocked() {
		return true
	}
	s.mu.running--
	if len(s.mu.waiting) > 0 {
		s.startExtraLaterLocked()
	}
	return false
}

// take removes and returns the waiting batches that fit into one exchange.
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
	s.mu.shared = n > 1
	return batch
}

// exchange sends batches over one connection and distributes the replies. Callers that stop waiting do not interrupt
// it: its context is cancelled only when all of them have.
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
		n.avoid()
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
