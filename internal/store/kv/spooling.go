package kv

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// Spooler encodes the replies of long reads for their clients, one after the other, and keeps them outside the heap if
// necessary. Its methods may block.
type Spooler interface {
	// Begin starts a reply, and discards an unfinished one.
	Begin(command.Encoding)
	// Add is [command.Sink.Emit]. It returns false if the spool is full.
	Add(kind command.ReplyKind, element command.Reply) bool
	// Finish returns the [command.Spooled] form of a reply, with the added elements, or false if the spool is full. A
	// small reply to which nothing was added stays as it is.
	Finish(command.Reply) (command.Reply, bool)
}

// ReadSpooled is [Answers.Read] for a reply of any size, if the operation has an encoding. If s is nil or full, the
// reply is built in memory, within the usual limits.
func (a *Answers) ReadSpooled(m *ShardState, op *command.Operation, s Spooler) command.Reply {
	if s == nil || op.Encoding == command.NoEncoding || op.MayHaveScripts() { // a script spools its own result
		return a.Read(m, op)
	}
	if a.tx.meter.used > m.Memory.answerBytes() {
		return NoCapacity()
	}
	s.Begin(op.Encoding)
	a.tx.spooler = s
	reply := a.Read(m, op)
	if a.tx.spooler = nil; reply.Err != command.ErrSpoolFull {
		return reply
	}
	if built := a.Read(m, op); built.Err == nil || built.Err.Code != katakv.CodeTooLarge {
		return built
	}
	return reply
}

// Sink implements [command.Tx].
func (t *tx) Sink(expected int) command.Sink {
	switch {
	case t.spooler != nil:
		return spoolSink{t}
	case t.beginEncoding(expected):
		return t.encoder
	}
	return nil
}

// spoolSink passes the reply of a command to the spooler of a tx.
type spoolSink struct{ tx *tx }

// EmitBulk implements [command.Sink].
func (ss spoolSink) EmitBulk(kind command.ReplyKind, element []byte) {
	ss.Emit(kind, command.BulkReply(element))
}

// Emit implements [command.Sink].
func (ss spoolSink) Emit(kind command.ReplyKind, element command.Reply) {
	t := ss.tx
	if t.clock.needsLater { // the reply would be discarded
		t.refuse(errLaterClock)
	}
	if t.refusal == nil && !t.spooler.Add(kind, element) {
		t.refuse(command.ErrSpoolFull)
	}
}

// callSpooled runs the function of a command, and passes its reply to the spooler.
func (ss spoolSink) callSpooled(op *command.Operation) command.Reply {
	t := ss.tx
	m, used := &t.meter, t.meter.used
	m.most, m.used = math.MaxInt, 0 // the reply need not fit into a frame
	reply, ok := t.call(op), true
	if t.refusal == nil && reply.Err == nil {
		reply, ok = t.spooler.Finish(reply)
	}
	if !ok {
		t.refuse(command.ErrSpoolFull)
	}
	t.read.opened, m.used, m.own, m.held = false, used, 0, 0
	if t.refusal == nil {
		m.own, m.held = bytesOf(&reply)+reply.Spooled().Bytes, reply.Bytes()
	}
	return reply
}
