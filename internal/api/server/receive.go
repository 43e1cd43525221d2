package server

import (
	"errors"
	"io"
	"runtime"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/session"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/resp"
)

// serve is the connection's own goroutine. If the server ends the connection after a reply, it first sends the queued
// pub/sub output and drains the client's input, so that no TCP reset destroys the last replies.
func (d *driver) serve() {
	defer d.server.remove(d.conn)
	defer d.close()
	defer panics.Recover("Redis connection", nil)
	for d.read() {
		if !d.advance(onOwnGoroutine) {
			d.push.Close(lingerTimeout)
			if !d.handedOver {
				d.net.linger()
			}
			return
		}
		// A read right after the reply would find nothing, and cost a system call, so other goroutines run first. If
		// this is the only active client, yielding would wake an idle thread instead, which costs more.
		previous := d.server.lastAnswered.Swap(d.status.id)
		if previous != d.status.id {
			runtime.Gosched()
		}
	}
}

// close closes the socket and releases the connection's memory and subscriptions.
func (d *driver) close() {
	if !d.handedOver {
		_ = d.net.Close()
	}
	d.session.Abort()
	if d.shared != nil { // after a panic; the messages of durable writes are still published
		d.confirm(d.w)
	}
	d.setWriting(false)
	d.endTurn()
	d.endTransaction()
	d.push.Close(lingerTimeout)
	d.server.input.tryResize(d.inputShare, 0)
	d.socket.backlog.drop()
}

// read waits until the session has work that needs the connection's own goroutine. It charges the parser's buffer to
// the port's input budget, and releases a large buffer when the client is idle. It returns false at the end of the
// input, or if the connection must close.
func (d *driver) read() bool {
	if d.hasNewInput {
		d.beginTurn()
		return true
	}
	for d.prepareRead() {
		err := d.receive()
		if err == nil {
			return true
		}
		if errors.Is(err, io.EOF) { // the client may have closed only its sending side, and wait for queued replies
			d.push.Close(d.server.config.WriteTimeout)
		}
		if !d.survives(err) {
			break
		}
	}
	return false
}

// prepareRead sets the memory and the deadline for the next read. It returns false if the connection must close.
func (d *driver) prepareRead() bool {
	d.parser.Space(readBytes) // it may grow the buffer
	if !d.parser.Pending() && !d.tryAccountInput() {
		// No command needs the large buffer, and others need its memory.
		d.parser = resp.NewParser(d.parserLimits())
	}
	if !d.accountInput() {
		return false
	}
	d.status.showInput(d.parser)
	d.armReadDeadline()
	if until := d.closeAt.Load(); until != nil { // checked only now: dismiss sets it before its own deadline
		_ = d.net.SetReadDeadline(*until)
	}
	d.push.AcceptRedirects() // likewise
	return true
}

// survives handles the error of a read, and reports whether the connection reads again.
func (d *driver) survives(err error) bool {
	if errors.Is(err, errBacklogLost) {
		d.closeAtLimit(backlogError(d.server.config.MaxBacklogBytes))
		return false
	}
	if !isTimeout(err) {
		return false
	}
	forRedirect := d.wokenForRedirect.Swap(false)
	switch {
	case forRedirect: // another connection has set a deadline to wake this one, and prepareRead must clear it
		d.hasReadDeadline = true
	case d.dismissed(): // the client may still send a command until its grace period ends
		return !d.overdue()
	case d.unfinished():
		return d.survivesStall()
	default: // the client was silent for IdleAfter: release the large buffer
		d.parser = resp.NewParser(d.parserLimits())
	}
	return true
}

// survivesStall handles a period of silence within a large command or transaction, and reports whether the connection
// may keep its memory.
func (d *driver) survivesStall() bool {
	d.stalledFor += contendedStall
	othersWait := d.server.input.waiters.Load() > 0
	if othersWait || d.stalledFor >= stalledAfter {
		d.recordRefusal(nil, errStalledSender)
		return false
	}
	return true
}

// receive reads the socket and answers the input, as long as that needs no blocking. It returns nil if the session has
// work for the own goroutine, or the next read needs [driver.prepareRead]. No batch is running when it returns.
func (d *driver) receive() error {
	for {
		err := d.transport.Receive(d.parser.Space(readBytes), d.onInput)
		if err != nil {
			d.parser.Commit(0)
		}
		handedOver := d.catchUp() // even after an error: the connection must not close while a completion can use it
		switch {
		case handedOver: // there was input, and so no error
			continue
		case d.session.Next() != session.Read:
			return nil // an error other than that of wake is returned by the next read
		case err != nil || d.hasLargeBuffer():
			return err
		}
	}
}

// catchUp takes the connection back from a running batch, and answers the input that has arrived meanwhile: no further
// input may come to trigger the callback. It returns true if it has handed the connection over again.
func (d *driver) catchUp() (handedOver bool) {
	for {
		d.reclaim()
		if !d.hasNewInput || d.session.Next() != session.Read {
			return false
		}
		d.answerInput()
		if d.handover.readsMeanwhile {
			return true
		}
	}
}

// received is the callback of [Transport.Receive], for n new bytes. Answering them here saves the system calls of
// leaving it. It returns the buffer for the next bytes, or nil if [driver.receive] must take over.
func (d *driver) received(n int) (space []byte) {
	d.parser.Commit(n)
	d.server.recorder.CountReceived(n)
	d.hasNewInput, d.stalledFor = true, 0
	isIdle := !d.handover.isRunning() && d.session.Next() == session.Read
	if !isIdle || !d.answerInput() {
		return nil
	}
	return d.parser.Space(readBytes)
}

// answerInput begins a turn, and advances as far as it can without blocking. It reports whether to read the socket
// next.
func (d *driver) answerInput() (readsAgain bool) {
	d.beginTurn()
	d.handover.readsMeanwhile, d.replied = false, false
	if d.advance(inReceive) {
		return d.replied && !d.hasLargeBuffer() // without a reply, only a new Receive would notice a reset
	}
	return d.handover.readsMeanwhile
}

// hasLargeBuffer reports whether the connection has a large buffer, or has had one at its last read. Only
// [driver.prepareRead] charges that to the input budget, and sets the deadline that releases it.
func (d *driver) hasLargeBuffer() bool {
	return d.hasReadDeadline || d.inputShare != 0 || d.heldInput() != 0
}

// unfinished reports whether an incomplete command or an open transaction takes more than the first buffer.
func (d *driver) unfinished() bool {
	return d.parser.Pending() || d.transaction.heldBytes() > idleBufferBytes
}

// heldInput returns how many bytes the connection must take from the server's input budget.
func (d *driver) heldInput() int {
	if held := d.parser.HeldBytes() + d.transaction.heldBytes(); held > idleBufferBytes {
		return held
	}
	return 0
}

// tryAccountInput resizes the connection's share of the port's input budget to the memory of its buffered input and
// open transaction. It returns false, without waiting, if the budget lacks the capacity.
func (d *driver) tryAccountInput() bool {
	held := d.heldInput()
	if held == d.inputShare {
		return true
	}
	_, ok := d.server.input.tryResize(d.inputShare, held)
	if ok {
		d.inputShare = held
	}
	return ok
}

// accountInput resizes the connection's share of the port's input budget to the memory of its buffered input and open
// transaction, and waits for capacity if necessary. If that takes too long, it sends the client an error and returns
// false: the connection must close.
func (d *driver) accountInput() bool {
	held := d.heldInput()
	if held == d.inputShare {
		return true
	}
	if !d.server.input.resize(d.server.ctx, d.inputShare, held) {
		d.closeAtLimit(errInputFull)
		return false
	}
	d.inputShare = held
	return true
}

// armReadDeadline bounds how long a connection with a share of the input budget may be silent. With an unfinished
// command or transaction, the timeout may close the connection; otherwise it only releases the buffer. Other
// connections have no deadline, and need no system call for one.
func (d *driver) armReadDeadline() {
	until := time.Time{}
	switch {
	case d.inputShare == 0 && !d.hasReadDeadline:
		return
	case d.inputShare == 0:
	case d.unfinished():
		until = deadline(contendedStall)
	default:
		until = deadline(d.server.config.IdleAfter)
	}
	d.hasReadDeadline = !until.IsZero()
	_ = d.net.SetReadDeadline(until) // fails only on a closed connection, where the read fails too
}

// closeAtLimit sends a last error and records it. The connection must end afterwards.
func (d *driver) closeAtLimit(err *katakv.Error) {
	d.recordRefusal(nil, err)
	d.net.writeRaw("-" + err.Error() + "\r\n")
	d.net.linger()
}
