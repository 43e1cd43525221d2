package server

import (
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/pubsub"
)

// reader bounds the memory for a connection's input, and how long a silent client may keep it. A connection's first
// buffer is free. A larger one, and an open transaction, are charged to the port's input budget.
type reader struct {
	server      *Server
	link        *link
	stats       *statistics
	parser      *parser
	transaction *transaction
	push        *pubsub.Client

	// share is what the connection holds of the input budget, in bytes.
	share int
	// stalledFor is how long the client has sent nothing within a command or transaction, in steps of contendedStall.
	stalledFor time.Duration
}

// prepare sets the memory and the deadline for the next read of the socket. It returns false if the connection must
// close.
func (r *reader) prepare() bool {
	r.parser.Space(readBytes) // grows the buffer now, so that its new size is charged
	if !r.parser.Pending() {
		// No command needs the buffer, so the connection does not wait for the budget in order to keep it.
		fits := r.tryAccountInput()
		if !fits {
			r.parser.dropBuffer()
		}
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

// received adds n bytes from the socket to the parser's input.
func (r *reader) received(n int) {
	r.parser.Commit(n)
	r.server.recorder.CountReceived(n)
	r.stalledFor = 0
}

// close returns the memory of the buffer and of the backlog to their budgets.
func (r *reader) close() {
	r.server.input.tryResize(r.share, 0)
	r.link.socket.backlog.drop()
}

// survives handles the error of a read, and reports whether the connection reads again.
func (r *reader) survives(err error) bool {
	if errors.Is(err, errBacklogLost) {
		r.closeAtLimit(backlogError(r.server.config.MaxBacklogBytes))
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
	othersWait := r.server.input.waiters.Load() > 0
	if othersWait || r.stalledFor >= stalledAfter {
		r.stats.recordRefusal(nil, errStalledSender)
		return false
	}
	return true
}

// hasLargeBuffer reports whether the connection has a large buffer, or has had one at its last read. Only
// [reader.prepare] charges that to the input budget, and sets the deadline that releases it.
func (r *reader) hasLargeBuffer() bool {
	return r.link.hasReadDeadline || r.share != 0 || r.heldInput() != 0
}

// unfinished reports whether an incomplete command or an open transaction takes more than the first buffer.
func (r *reader) unfinished() bool {
	return r.parser.Pending() || r.transaction.heldBytes() > idleBufferBytes
}

// heldInput returns how many bytes the connection must take from the server's input budget.
func (r *reader) heldInput() int {
	if held := r.parser.HeldBytes() + r.transaction.heldBytes(); held > idleBufferBytes {
		return held
	}
	return 0
}

// tryAccountInput resizes the connection's share of the port's input budget to the memory of its buffered input and
// open transaction. It returns false, without waiting, if the budget lacks the capacity.
func (r *reader) tryAccountInput() bool {
	held := r.heldInput()
	if held == r.share {
		return true
	}
	_, ok := r.server.input.tryResize(r.share, held)
	if ok {
		r.share = held
	}
	return ok
}

// accountInput resizes the connection's share of the port's input budget to the memory of its buffered input and open
// transaction, and waits for capacity if necessary. If that takes too long, it sends the client an error and returns
// false: the connection must close.
func (r *reader) accountInput() bool {
	held := r.heldInput()
	if held == r.share {
		return true
	}
	if !r.server.input.resize(r.server.ctx, r.share, held) {
		r.closeAtLimit(errInputFull)
		return false
	}
	r.share = held
	return true
}

// armReadDeadline bounds how long a connection with a share of the input budget may be silent. With an unfinished
// command or transaction, the timeout may close the connection; otherwise it only releases the buffer. Other
// connections have no deadline, and need no system call for one.
func (r *reader) armReadDeadline() {
	until := time.Time{}
	switch {
	case r.share == 0 && !r.link.hasReadDeadline:
		return
	case r.share == 0:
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
