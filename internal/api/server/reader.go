package server

import (
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/account"
)

// reader bounds the memory for a connection's input, and how long a silent client may keep it. A connection's first
// buffer and a small command are free. More is charged to the node's input budget.
type reader struct {
	server      *Server
	link        *link
	stats       *statistics
	parser      *parser
	transaction *transaction
	push        *pubsub.Client

	// memory is what the connection holds of the input budget.
	memory account.Reservation
	// lastCommandBytes is [reader.commandBytes] before the last read. It falls only when a command or transaction ends.
	lastCommandBytes int
	// stalledFor is how long the client has sent nothing within a command or transaction, in steps of contendedStall.
	stalledFor time.Duration
}

// prepare sets the memory and the deadline for the next read of the socket. It returns false if the connection must
// close.
func (r *reader) prepare() bool {
	r.renewAfterCommand()
	fits := r.memory.TryResize(r.keptInput())
	if fits {
		r.parser.Space(readBytes) // grows the buffer now, so that its new size is charged
		fits = r.memory.TryResize(r.keptInput())
	}
	switch {
	case !fits: // the connection is about to wait, and reads nothing meanwhile
		r.parser.ShrinkBuffer(0)
	case r.memory.DelaysOthers(): // a large buffer only saves system calls
		r.parser.ShrinkBuffer(idleBufferBytes)
	}
	charged := r.accountInput()
	if !charged {
		return false
	}
	r.link.status.showInput(r.parser.Parser)
	r.armReadDeadline()

	// Other goroutines set a flag, and then end the read by a deadline in the past. armReadDeadline may have replaced
	// that deadline, so their flags are checked after it: that of a dismissal, and that of a redirect.
	closeAt := r.link.closeAt.Load()
	if closeAt != nil {
		_ = r.link.net.SetReadDeadline(*closeAt)
	}
	r.push.AcceptRedirects()
	return true
}

// renewAfterCommand sends the connection to the end of the queue once a command or transaction has ended. Otherwise a
// pipeline of large values would pass its memory from each to the next, while others wait.
func (r *reader) renewAfterCommand() {
	bytes := r.commandBytes()
	if bytes < r.lastCommandBytes {
		r.memory.Renew(r.chargeFor(bytes))
	}
	r.lastCommandBytes = bytes
}

// received adds n bytes from the socket to the parser's input.
func (r *reader) received(n int) {
	r.parser.Commit(n)
	r.server.recorder.CountReceived(n)
	r.stalledFor = 0
}

// close returns the memory of the buffer and of the backlog to their budgets.
func (r *reader) close() {
	r.memory.Release()
	r.link.socket.backlog.drop()
}

// survives handles the error of a read, and reports whether the connection reads again.
func (r *reader) survives(err error) bool {
	if errors.Is(err, errBacklogLost) {
		r.closeAtLimit(backlogError(r.server.config.Memory.Backlogs.Limit()))
		return false
	}
	if !isTimeout(err) {
		return false
	}
	forRedirect := r.link.wokenForRedirect.Swap(false)
	switch {
	case forRedirect: // another connection has set a deadline to wake this one, and prepare must clear it
		r.link.hasReadDeadline = true
	case r.link.dismissed(): // the client may still send a command until its grace period ends
		return !r.link.overdue()
	case r.unfinished():
		return r.survivesStall()
	default: // the client was silent for IdleAfter: release the large buffer
		r.parser.dropBuffer()
	}
	return true
}

// survivesStall handles a period of silence within a large command or transaction, and reports whether the connection
// may keep its memory.
func (r *reader) survivesStall() bool {
	r.stalledFor += contendedStall
	if r.memory.DelaysOthers() || r.stalledFor >= stalledAfter {
		r.stats.recordRefusal(nil, errStalledSender)
		return false
	}
	return true
}

// hasLargeBuffer reports whether the connection has a large buffer, or has had one at its last read. Only
// [reader.prepare] charges that to the input budget, and sets the deadline that releases it.
func (r *reader) hasLargeBuffer() bool {
	return r.link.hasReadDeadline || r.memory.Bytes() != 0 || r.heldInput() != 0
}

// unfinished reports whether a command is incomplete, or an open transaction needs a reservation.
func (r *reader) unfinished() bool {
	return r.parser.Pending() || r.transaction.heldBytes() > freeCommandBytes
}

// heldInput returns how many bytes the connection must reserve of the input budget. A large argument counts whole.
// Otherwise many clients would each hold a part of theirs, and only one at a time could continue.
func (r *reader) heldInput() int { return r.chargeFor(r.commandBytes() + r.parser.ComingBytes()) }

// spareInput returns what a connection asks for in addition if it must wait. Others take the memory while it reads, so
// a command of many arguments would otherwise wait again before each read. It is no more than the client has sent.
func (r *reader) spareInput() int {
	const spareShare = 4 // of the budget
	return min(max(r.commandBytes()-freeCommandBytes, 0), r.memory.Limit()/spareShare)
}

// keptInput is [reader.heldInput] with the spare memory that the connection has got.
func (r *reader) keptInput() int {
	held := r.heldInput()
	return max(held, min(held+r.spareInput(), r.memory.Bytes()))
}

// commandBytes returns the memory of the incomplete command and the open transaction.
func (r *reader) commandBytes() int {
	return r.parser.HeldBytes() - r.parser.BufferBytes() + r.transaction.heldBytes()
}

// chargeFor returns the reservation for the buffer and so many bytes of commands.
func (r *reader) chargeFor(commandBytes int) int {
	return max(r.parser.BufferBytes()-idleBufferBytes, 0) + max(commandBytes-freeCommandBytes, 0)
}

// accountInput resizes the connection's reservation to the memory of its buffered input and open transaction, and waits
// for its turn if necessary. If that takes too long, it sends the client an error and returns false: the connection
// must close.
func (r *reader) accountInput() bool {
	const argumentWeight = 256 // an element takes about as much memory and time as so many bytes of a value
	if r.memory.TryResize(r.keptInput()) {
		return true
	}
	held := r.heldInput() + r.spareInput()
	args, bytes := r.parser.Declared()
	err := r.memory.ResizeWeighted(r.server.ctx, held, max(held, bytes+args*argumentWeight), r.server.config.InputWait)
	if err != nil {
		r.closeAtLimit(errInputFull)
	}
	return err == nil
}

// tryGrow raises the reservation to the connection's input and so many further bytes, if that needs no waiting.
func (r *reader) tryGrow(bytes int) bool { return r.memory.TryResize(r.grownBy(bytes)) }

// grow is tryGrow that waits. It returns false if that takes too long.
func (r *reader) grow(bytes int) bool {
	return r.memory.Resize(r.server.ctx, r.grownBy(bytes), r.server.config.InputWait) == nil
}

// grownBy returns the reservation with further bytes. Those count up to the size of the budget, beyond which one
// request runs at a time anyway.
func (r *reader) grownBy(bytes int) int {
	return max(r.chargeFor(r.commandBytes()+min(bytes, r.memory.Limit())), r.memory.Bytes())
}

// shed returns the memory that the connection does not need while a command blocks.
func (r *reader) shed() {
	keptBytes := idleBufferBytes
	if r.link.turn.Needed() {
		keptBytes = 0
	}
	r.parser.ShrinkBuffer(keptBytes)
	r.releaseAnswered()
}

// releaseAnswered returns the memory of the commands that have left the parser.
func (r *reader) releaseAnswered() { r.memory.TryResize(min(r.heldInput(), r.memory.Bytes())) }

// armReadDeadline bounds how long a connection with a share of the input budget may be silent. With an unfinished
// command or transaction, the timeout may close the connection; otherwise it only releases the buffer. Other
// connections have no deadline, and need no system call for one.
func (r *reader) armReadDeadline() {
	until := time.Time{}
	switch {
	case r.memory.Bytes() == 0 && !r.link.hasReadDeadline:
		return
	case r.memory.Bytes() == 0:
	case r.unfinished():
		until = deadline(contendedStall)
	default:
		until = deadline(r.server.config.IdleAfter)
	}
	r.link.hasReadDeadline = !until.IsZero()
	_ = r.link.net.SetReadDeadline(until) // fails only on a closed connection, where the read fails too
}

// closeAtLimit sends a last error and records it. The connection must end afterwards.
func (r *reader) closeAtLimit(err *katakv.Error) {
	r.stats.recordRefusal(nil, err)
	r.link.net.writeRaw("-" + err.Error() + "\r\n")
	r.link.net.linger()
}
