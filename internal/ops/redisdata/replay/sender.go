package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

const (
	// connections let the node execute one batch while it syncs another and parses a third.
	connections = 3
	// batchCommands and batchBytes are about what the node executes together.
	batchCommands, batchBytes = 1024, 256 << 10
	// readBytes is the least buffer for replies.
	readBytes = 16 << 10
)

// batch is a pipeline of commands. It begins with a SELECT, so any connection can take it.
type batch struct {
	data []byte
	// starts has the place of each command in data, and origins the place that it came from.
	starts  []int
	origins []position
	// reply, unless nil, gets the reply to the last command, even if that is an error.
	reply *resp.Value
}

// sender pipelines commands in their order, and checks the replies. The first failure ends it.
type sender struct {
	warn    func(string)
	flushed func()
	ctx     context.Context
	fail    context.CancelCauseFunc

	// at is where the next command comes from.
	at       position
	open     *batch
	selected int64 // at the end of the open batch
	conns    []*conn
	current  int

	unanswered sync.WaitGroup // counts batches
	goroutines sync.WaitGroup
	// tolerated counts the commands that have failed as they do in Redis.
	tolerated atomic.Int64
}

// conn is a connection with the batches that wait to be written, and those that wait for their replies.
type conn struct {
	io.ReadWriteCloser
	toWrite, toRead chan *batch
}

// newSender opens the connections to the node that is being loaded, and starts a writer and a reader for each. flushed,
// unless nil, is called after each batch.
func newSender(ctx context.Context, dial Dial, warn func(string), flushed func()) *sender {
	s := &sender{warn: warn, flushed: flushed, open: &batch{}}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	for range connections {
		c := &conn{dial(), make(chan *batch), make(chan *batch, 1)}
		s.conns = append(s.conns, c)
		s.goroutines.Go(func() { s.write(c) })
		s.goroutines.Go(func() { s.read(c) })
	}
	return s
}

func (s *sender) close() {
	s.fail(nil)
	for _, c := range s.conns {
		close(c.toWrite)
	}
	s.goroutines.Wait()
}

// send copies a command for a database into the open batch, after flushing that batch if it is full. Every batch starts
// with a SELECT, because batches may use different connections. Replies are checked asynchronously, so the error may be
// that of an earlier command.
func (s *sender) send(database int64, args [][]byte) error {
	if s.isFull() {
		if s.flush(); s.ctx.Err() != nil {
			return context.Cause(s.ctx)
		}
	}
	if len(s.open.starts) == 0 || database != s.selected {
		s.selected = database
		s.append([][]byte{[]byte("SELECT"), strconv.AppendInt(nil, database, 10)})
	}
	s.append(args)
	return nil
}

func (s *sender) append(args [][]byte) {
	b := s.open
	b.starts, b.origins = append(b.starts, len(b.data)), append(b.origins, s.at)
	b.data = resp.AppendCommand(b.data, args...)
}

func (s *sender) isFull() bool {
	return len(s.open.starts) >= batchCommands || len(s.open.data) >= batchBytes
}

// allowReorder marks a point at which later commands may overtake earlier ones, as between two keys of an RDB file.
// Only here does the sender switch to the next connection, since commands stay in order only within one.
func (s *sender) allowReorder() {
	if s.isFull() {
		s.flush()
		s.current = (s.current + 1) % connections
	}
}

// flush passes the open batch of commands to the current connection, and starts a new batch of about the same capacity.
// It normally does not wait for the replies.
func (s *sender) flush() {
	b := s.open
	if len(b.starts) == 0 {
		return
	}
	s.unanswered.Add(1)
	s.conns[s.current].toWrite <- b
	if len(b.data) > 4*batchBytes { // to bound memory, only one large value is in flight
		s.unanswered.Wait()
	}
	s.open = &batch{
		data:   make([]byte, 0, min(len(b.data)*9/8, 2*batchBytes)),
		starts: make([]int, 0, len(b.starts)+1), origins: make([]position, 0, len(b.starts)+1),
	}
	if s.flushed != nil {
		s.flushed()
	}
}

// wait returns once all commands are executed, or one has failed.
func (s *sender) wait() error {
	s.flush()
	s.unanswered.Wait()
	return context.Cause(s.ctx)
}

// executor returns a function that executes one command synchronously, after all queued ones, and returns its reply.
// Search commands need that. Unlike those of pipelined commands, an error reply goes to the caller and does not end the
// load.
func (s *sender) executor(database int64) remote.Executor {
	return func(_ context.Context, args ...any) (client.Value, error) {
		var reply resp.Value
		err := s.wait()
		if err == nil {
			err = s.send(database, appendWords(nil, args))
		}
		if err == nil {
			s.open.reply = &reply
			err = s.wait()
		}
		if err == nil && reply.Kind == resp.KindError {
			err = remote.ParseError(string(reply.Bytes))
		}
		return clientValue(reply), err
	}
}

// clientValue converts a parsed RESP2 reply into the Go client's type, which a [remote.Executor] returns.
func clientValue(from resp.Value) client.Value {
	v := client.Value{Kind: client.KindBulk, Int: from.Int, Bytes: from.Bytes}
	switch from.Kind {
	case resp.KindNull:
		v.Kind = client.KindNull
	case resp.KindInt:
		v.Kind = client.KindInt
	case resp.KindArray:
		v.Kind = client.KindArray
		for _, element := range from.Elems {
			v.Elems = append(v.Elems, clientValue(element))
		}
	}
	return v
}

// write is the goroutine that writes batches of commands to one connection. It hands each batch to the reader first, so
// that replies are consumed while a large batch is still being written. After a failure it keeps draining its channel,
// so that flush never blocks; the connection is closed then, so writes fail at once.
func (s *sender) write(c *conn) {
	defer close(c.toRead)
	for b := range c.toWrite {
		c.toRead <- b
		if _, err := c.Write(b.data); err != nil {
			s.fail(fmt.Errorf("send commands to the node: %w", err))
		}
	}
}

// read is the goroutine that reads the replies of one connection, batch by batch, and handles error replies. A failure
// of the sender closes the connection, which unblocks read and write. read then still counts every batch as answered,
// so that wait returns.
func (s *sender) read(c *conn) {
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(s.ctx, func() { _ = c.Close() })()
	limits := resp.DefaultReplyLimits()
	limits.MaxBulkBytes, limits.MaxReplyBytes = katakv.MaxCommandBytes, 2*katakv.MaxCommandBytes
	limits.MaxElements = limits.MaxReplyBytes
	replies := resp.NewReplyParser(limits)
	for b := range c.toRead {
		for i := 0; i < len(b.starts) && s.ctx.Err() == nil; i++ {
			reply, err := nextReply(c, replies)
			switch {
			case err != nil:
				s.fail(b.origins[i].wrap(fmt.Errorf("read the node's reply: %w", err)))
			case b.reply != nil && i == len(b.starts)-1:
				*b.reply = reply
			case reply.Kind == resp.KindError:
				s.rejected(b, i, string(reply.Bytes))
			}
		}
		s.unanswered.Done()
	}
}

// nextReply returns the next reply from the parser, reading from in until it is complete.
func nextReply(in io.Reader, replies *resp.ReplyParser) (resp.Value, error) {
	for {
		reply, err := replies.Next()
		if !errors.Is(err, resp.ErrIncomplete) {
			return reply, err
		}
		n, err := in.Read(replies.Space(readBytes))
		if replies.Commit(n); err != nil {
			return reply, err
		}
	}
}
