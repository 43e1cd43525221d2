package transport

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/raft/wire"
)

// queue has the encoded messages that wait for one peer and class:
//
//	enqueue ──> pending ──take──> being written ──written──> spare ──> pending ...
//
// Two buffers are used in turn, so that usually nothing is allocated. Everything that is queued during a write goes out
// with the next one.
type queue struct {
	maxBytes, maxMessages int
	answerBytes           int // [Limits.AnswerBytes]

	wake chan struct{} // capacity 1; an element says that there may be pending messages

	mu struct {
		sync.Mutex
		state   state
		conn    net.Conn // only while connected
		address string   // of conn

		// Invariant: pending and being written together are within maxBytes and maxMessages, or one message.
		pending         wire.Frames
		pendingMessages int
		writingBytes    int
		writingMessages int
		spare           wire.Frames

		scripts wire.ScriptTable // as the receiver has it after the pending messages
	}

	counters struct{ sent, dropped, bytes, writes, connects atomic.Uint64 }
}

// state says whether the queue accepts messages.
type state uint8

const (
	// stateFresh: the first attempt to connect has no result yet. Messages wait for it.
	stateFresh state = iota
	stateUp
	// stateDown: there is no connection. Messages are refused, because they would be outdated when it is back.
	stateDown
)

func newQueue(maxBytes, answerBytes, maxMessages int) queue {
	return queue{maxBytes: maxBytes, answerBytes: answerBytes, maxMessages: maxMessages, wake: make(chan struct{}, 1)}
}

// Why enqueue drops a message, beside wire.ErrTooLarge.
var (
	errFull = errors.New("the queue is full")
	errDown = errors.New("there is no connection")
)

// enqueue adds a message to the send queue and wakes the goroutine that writes it. It never blocks. If the queue
// refuses the message, enqueue counts it as dropped and returns the reason.
func (q *queue) enqueue(m wire.Message) error {
	if err := q.add(m); err != nil {
		q.counters.dropped.Add(1)
		return err
	}
	select {
	case q.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
	return nil
}

// add encodes a message at the end of the send queue. It refuses the message while there is no connection, or if the
// queue would have too many messages or bytes. An empty queue accepts a message of any size, which could otherwise
// never be sent.
func (q *queue) add(m wire.Message) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.state == stateDown {
		return errDown
	}
	messages := q.mu.pendingMessages + q.mu.writingMessages
	before := q.mu.pending
	held := before.Len() + q.mu.writingBytes
	// The exact size is known only after encoding. A cheap lower bound avoids encoding a large message in vain.
	if messages >= q.maxMessages || held >= q.maxBytes || held > 0 && held+wire.AtLeast(m) > q.maxBytes {
		return errFull
	}
	if q.answerBytes > 0 && held > q.answerBytes && isLargeAnswer(m) {
		return errFull
	}
	if forward, ok := m.(*wire.Forward); ok {
		m = q.mu.scripts.Compress(forward)
	}
	err := q.mu.pending.Append(m)
	if added := q.mu.pending.Len() - before.Len(); err == nil && held > 0 && held+added > q.maxBytes {
		q.mu.pending, err = before, errFull
	}
	if err != nil {
		q.mu.scripts = wire.ScriptTable{} // else later messages could refer to scripts that were never sent
		return err
	}
	q.mu.pendingMessages++
	return nil
}

// smallAnswerBytes is the size up to which an answer takes no more memory than its request does.
const smallAnswerBytes = 1 << 10

func isLargeAnswer(m wire.Message) bool {
	_, isAnswer := m.(*wire.ForwardReply)
	return isAnswer && wire.AtLeast(m) > smallAnswerBytes
}

// take returns all queued frames, which may be none. It swaps in the spare buffer, so that messages can be queued
// during the write. The batch counts toward the queue's limits until the caller passes it to [queue.written].
func (q *queue) take() wire.Frames {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.pending.Len() == 0 {
		return wire.Frames{}
	}
	batch := q.mu.pending
	q.mu.pending, q.mu.spare = q.mu.spare, wire.Frames{}
	q.mu.writingBytes, q.mu.writingMessages = batch.Len(), q.mu.pendingMessages
	q.mu.pendingMessages = 0
	return batch
}

// written records that the batch from [queue.take] was written to the connection. That frees its capacity in the queue.
// The buffer is kept for reuse unless it is very large.
func (q *queue) written(batch wire.Frames) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.counters.sent.Add(uint64(q.mu.writingMessages))
	q.counters.bytes.Add(uint64(batch.Len()))
	q.mu.writingBytes, q.mu.writingMessages = 0, 0
	batch.Reset(maxReusedBufferBytes)
	q.mu.spare = batch
}

func (q *queue) up(conn net.Conn, address string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.state, q.mu.conn, q.mu.address = stateUp, conn, address
	q.counters.connects.Add(1)
}

// down marks the connection as lost. It drops all queued messages, which would be outdated after a reconnect, and
// refuses new ones. The script table is emptied, because the receiver's table of the next connection starts empty too.
// It returns false if the queue was down already.
func (q *queue) down() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	was := q.mu.state
	q.mu.state, q.mu.conn, q.mu.scripts = stateDown, nil, wire.ScriptTable{}
	q.counters.dropped.Add(uint64(q.mu.pendingMessages + q.mu.writingMessages))
	q.mu.pending, q.mu.spare, q.mu.pendingMessages = wire.Frames{}, wire.Frames{}, 0
	q.mu.writingBytes, q.mu.writingMessages = 0, 0
	return was != stateDown
}

func (q *queue) isDown() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.state == stateDown
}

// connection returns the current connection and its address; nil if there is none.
func (q *queue) connection() (net.Conn, string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.conn, q.mu.address
}

// stats sets the fields of s that concern sending.
func (q *queue) stats(s *PeerStats) {
	q.mu.Lock()
	s.Connected = q.mu.state == stateUp
	s.QueuedBytes = q.mu.pending.Len() + q.mu.writingBytes
	q.mu.Unlock()
	s.Sent, s.Dropped = q.counters.sent.Load(), q.counters.dropped.Load()
	s.SentBytes, s.Writes = q.counters.bytes.Load(), q.counters.writes.Load()
	s.Connects = q.counters.connects.Load()
}
