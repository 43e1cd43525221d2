package logqueue

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// maxQueuedBytes holds several thousand lines. Beyond it the oldest are dropped, because the newest explain
	// an exit.
	maxQueuedBytes = 1 << 20
	// maxWaitPerSecond bounds the total time for which callers of Write wait. A healthy destination takes microseconds
	// for a line, so the lines before a panic or SIGKILL are not lost in the queue.
	maxWaitPerSecond = 5 * time.Millisecond
	// flushTimeout is how long a stalled destination may delay the exit of the process.
	flushTimeout = 2 * time.Second
)

// Writer passes lines to a destination, in order, and drops those that the destination does not accept.
type Writer struct {
	out    io.Writer
	notice func(dropped uint64) []byte

	mu struct {
		sync.Mutex
		lines [][]byte
		bytes int
		// drained is closed when the draining goroutine ends; nil: none runs.
		drained chan struct{}
		// waited is how long callers have waited in the second that began at since.
		waited, since time.Duration
	}

	dropped  atomic.Uint64
	reported uint64 // dropped lines that notices have covered; owned by the draining goroutine
}

// New returns a writer to out. If notice is not nil, it returns the line that is written in place of dropped lines.
func New(out io.Writer, notice func(dropped uint64) []byte) *Writer {
	return &Writer{out: out, notice: notice}
}

// Write queues a copy of one log line, and never fails. If the queue was empty, it waits briefly until the line is
// written, so that the last lines before a crash are not lost. Such waits are limited to maxWaitPerSecond, so that a
// stalled destination cannot block the node.
func (w *Writer) Write(line []byte) (int, error) {
	start := clock.Monotonic()
	if drained, limit := w.push(slices.Clone(line), start); limit > 0 {
		await(drained, limit)
		w.mu.Lock()
		w.mu.waited += clock.Monotonic() - start
		w.mu.Unlock()
	}
	return len(line), nil
}

// Flush waits until the queue is empty, for at most flushTimeout.
func (w *Writer) Flush() {
	w.mu.Lock()
	drained := w.mu.drained
	w.mu.Unlock()
	if drained != nil {
		await(drained, flushTimeout)
	}
}

// Dropped returns the number of lines that were lost to a full queue or a write error.
func (w *Writer) Dropped() uint64 { return w.dropped.Load() }

// push queues a log line, and drops the oldest lines if the queue is full. If no goroutine is draining the queue, it
// starts one. It then returns a channel that is closed once the queue is empty, and how long the caller may wait for
// that: the rest of this second's budget. If a goroutine is already draining, the caller does not wait.
func (w *Writer) push(line []byte, now time.Duration) (drained <-chan struct{}, limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.mu.lines) > 0 && w.mu.bytes+len(line) > maxQueuedBytes {
		w.popLocked()
		w.dropped.Add(1)
	}
	w.mu.lines, w.mu.bytes = append(w.mu.lines, line), w.mu.bytes+len(line)
	if w.mu.drained != nil {
		return nil, 0
	}
	w.mu.drained = make(chan struct{})
	go w.drain()
	if (now - w.mu.since).Abs() >= time.Second {
		w.mu.waited, w.mu.since = 0, now
	}
	return w.mu.drained, maxWaitPerSecond - w.mu.waited
}

func (w *Writer) popLocked() []byte {
	line := w.mu.lines[0]
	w.mu.lines[0] = nil
	w.mu.lines, w.mu.bytes = w.mu.lines[1:], w.mu.bytes-len(line)
	return line
}

// drain writes the queued log lines to the destination until the queue is empty. If lines were dropped, it first writes
// a notice with their number. Each line has its own write, so that it is not interleaved with the output of other
// processes that share a pipe.
func (w *Writer) drain() {
	for line, ok := w.next(); ok; line, ok = w.next() {
		if n := w.Dropped() - w.reported; n > 0 && w.notice != nil {
			if _, err := w.out.Write(w.notice(n)); err == nil {
				w.reported += n
			}
		}
		if _, err := w.out.Write(line); err != nil {
			w.dropped.Add(1)
		}
	}
}

// next removes the oldest log line from the queue, for the draining goroutine. If there is none, it wakes all waiters
// and returns false, and the goroutine must end. That happens under the same lock as push, so a new line either is seen
// here or starts a new goroutine.
func (w *Writer) next() (line []byte, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.lines) > 0 {
		return w.popLocked(), true
	}
	close(w.mu.drained)
	w.mu.drained = nil
	return nil, false
}

func await(done <-chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-clock.After(limit):
	}
}
