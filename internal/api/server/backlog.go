package server

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
)

// Many clients send a whole pipeline before they read the first reply. Once replies fill the socket buffers, such a
// client waits for the server to read, and the server waits for the client. To avoid this deadlock, a connection keeps
// reading while the client reads no replies, and stores the commands in its backlog.

// backlogChunkBytes is the size of the chunks by which a backlog grows.
const backlogChunkBytes = 64 << 10

// deliverBytes is the size of the chunks in which replies are written. Each chunk that the socket accepts shows that
// the client is still reading.
const deliverBytes = 64 << 10

// crowdingBytes is less than the receive buffer of any socket holds.
const crowdingBytes = 16 << 10

// Once backlogs take 1/eagerShare of their budget, a connection reads ahead only if its replies are still not delivered
// after readAheadDelay. A client that reads while it sends needs no backlog, and could fill the budget in milliseconds.
const eagerShare, readAheadDelay = 8, 100 * time.Millisecond

// backlog holds commands that arrived while the client read no replies.
type backlog struct {
	chunks [][]byte
	budget *account.Budget
	memory account.Reservation
	// lost is set when the backlog was dropped because the budget was exhausted. The connection answers the commands
	// before the backlog, then closes.
	lost bool
}

func newBacklog(budget *account.Budget) backlog {
	return backlog{budget: budget, memory: budget.Reserve()}
}

// space returns a buffer for the next input of a client that is not reading its replies, or nil if the node's backlog
// budget is exhausted. The caller reports with add how many bytes it has filled.
func (b *backlog) space() []byte {
	if n := len(b.chunks); n == 0 || len(b.chunks[n-1]) == cap(b.chunks[n-1]) {
		if !b.memory.TryResize(b.nextBytes()) {
			return nil
		}
		b.chunks = append(b.chunks, make([]byte, 0, backlogChunkBytes))
	}
	last := b.chunks[len(b.chunks)-1]
	return last[len(last):cap(last)]
}

// nextBytes returns the size of the backlog with one more chunk.
func (b *backlog) nextBytes() int { return (len(b.chunks) + 1) * backlogChunkBytes }

// hasSpareCapacity reports whether the backlog of a blocked client may grow. That may wait for ever, so such clients
// together get no more than a quarter of the budget, and one of them no more than a socket can have in flight.
func (b *backlog) hasSpareCapacity() bool {
	const maxBlockedBytes = 8 << 20
	return !b.lost && len(b.chunks)*backlogChunkBytes < maxBlockedBytes && b.budget.Used() < b.budget.Limit()/4
}

func (b *backlog) isScarce() bool { return b.budget.Used() >= b.budget.Limit()/eagerShare }

func (b *backlog) add(n int) {
	last := &b.chunks[len(b.chunks)-1]
	*last = (*last)[:len(*last)+n]
}

func (b *backlog) empty() bool { return len(b.chunks) == 0 || len(b.chunks[0]) == 0 }

// take moves bytes from the front of the backlog (input that was read ahead) into a buffer, and returns their number.
// The memory of an emptied chunk returns to the budget.
func (b *backlog) take(into []byte) int {
	if len(b.chunks) == 0 {
		return 0
	}
	n := copy(into, b.chunks[0])
	if b.chunks[0] = b.chunks[0][n:]; len(b.chunks[0]) == 0 {
		b.chunks[0], b.chunks = nil, b.chunks[1:]
		b.memory.TryResize(len(b.chunks) * backlogChunkBytes)
	}
	return n
}

// drop discards the backlog and returns its memory to the budget.
func (b *backlog) drop() {
	b.memory.Release()
	b.chunks = nil
}

// WriteAll implements [Transport].
func (t *socketTransport) WriteAll(replies []byte) (err error) {
	var taken atomic.Int64
	t.readAheadDuring(taken.Load, func() {
		for len(replies) > 0 && err == nil {
			chunk := replies[:min(len(replies), deliverBytes)]
			err = t.WriteWithin(t.writeTimeout(), chunk)
			replies = replies[len(chunk):]
			taken.Add(1)
		}
	})
	_ = t.SetWriteDeadline(time.Time{})
	return err
}

// writeTimeout returns how long the client may neither read nor send while replies wait for it.
func (t *socketTransport) writeTimeout() time.Duration {
	if t.delaysOthers {
		return min(t.server.config.WriteTimeout, contendedStall)
	}
	return t.server.config.WriteTimeout
}

// readAheadDuring calls wait, which waits for the client to read replies. Meanwhile a second goroutine reads further
// commands into the backlog. progress must change while the client reads. It leaves a read deadline.
func (t *socketTransport) readAheadDuring(progress func() int64, wait func()) {
	_ = t.SetReadDeadline(time.Time{}) // if it fails, so does the write
	delivering, delivered := context.WithCancel(context.Background())
	ended := make(chan struct{})
	t.server.group.Go(func() {
		defer close(ended)
		t.readAhead(delivering, progress)
	})
	wait()
	delivered()
	// Interrupt the read of readAhead, and wait until it no longer uses the backlog.
	t.wake()
	<-ended
}

// readAhead reads the client's commands into the backlog until delivering ends. Once the backlog was dropped for
// lack of memory, input is read and discarded, so that the client finishes sending and starts to read the replies.
func (t *socketTransport) readAhead(delivering context.Context, progress func() int64) {
	var forgotten []byte
	hasWaited := false
	for {
		if !hasWaited && t.backlog.isScarce() {
			hasWaited = true
			isStalled := clock.SleepUnless(delivering.Done(), readAheadDelay)
			if !isStalled {
				return
			}
		}
		space := forgotten
		if !t.backlog.lost {
			space = t.backlog.space()
		}
		if space == nil {
			if !t.awaitReader(delivering, progress) {
				return
			}
			if t.backlog.lost {
				forgotten = make([]byte, backlogChunkBytes)
			}
			continue
		}
		n, err := t.Read(space)
		if isTimeout(err) && t.resumesReading(delivering) {
			continue
		}
		if n == 0 || err != nil {
			return // the next read returns the error again
		}
		if t.backlog.lost {
			continue
		}
		t.backlog.add(n)
		t.stats.recordInput()
		_ = t.SetWriteDeadline(deadline(t.writeTimeout())) // a client that sends is alive
	}
}

// resumesReading follows a wake, and reports whether that had another reason than the end of the delivery, such as a
// dismissal. The connection notices those by their flags.
func (t *socketTransport) resumesReading(delivering context.Context) bool {
	_ = t.SetReadDeadline(time.Time{}) // before the check, or it could undo the wake that follows the delivery
	return delivering.Err() == nil
}

// awaitReader waits up to BacklogWait while the backlog budget is exhausted, and returns false once all replies are
// delivered. A client that reads none in that time, and has more to send, will not read until it has sent everything.
// So its buffered commands are dropped. A client with less than half of the budget waits twice as long, so that a
// larger backlog is dropped first, and makes room for it.
func (t *socketTransport) awaitReader(delivering context.Context, progress func() int64) bool {
	before, wait := progress(), t.server.config.BacklogWait
	if t.backlog.memory.Bytes() < t.backlog.budget.Limit()/2 {
		wait *= 2
	}
	err := t.backlog.memory.Resize(delivering, t.backlog.nextBytes(), wait)
	if !errors.Is(err, account.ErrStalled) {
		return err == nil
	}
	if progress() == before && t.mayHaveInput() {
		t.backlog.lost = true
		t.backlog.drop()
	}
	return true
}

// awaitDisconnect returns true once the client has disconnected, or false when wake is called. Further commands stay in
// the socket, unless they may fill it: the end of the stream could then not arrive. Those move to the backlog, as far
// as [backlog.hasSpareCapacity]. inPipeline says that some of them have been read already.
func (t *socketTransport) awaitDisconnect(inPipeline bool) (gone bool) {
	// The kernel charges a partly read segment in full. So after a read, even one byte may fill the socket.
	const afterRead = 1
	limit := crowdingBytes
	if inPipeline {
		limit = afterRead
	}
	for {
		gone, crowded := t.awaitDisconnectOrInput(limit)
		if !crowded {
			return gone
		}
		var space []byte
		if t.backlog.hasSpareCapacity() {
			space = t.backlog.space()
		}
		if space == nil {
			limit = 0
			continue
		}
		n, err := t.Read(space)
		t.backlog.add(n)
		if err != nil {
			return !isTimeout(err)
		}
		limit = afterRead
	}
}

// backlogError is the reply in place of a lost backlog. All commands before the backlog were answered.
func backlogError(limit int) *katakv.Error {
	return katakv.Errorf(katakv.CodeTooLarge, "this command and all later ones were not executed: "+
		"more than %d MiB of commands were buffered for clients that read no replies; read replies while you send, "+
		"or send fewer commands at a time", limit>>20)
}
