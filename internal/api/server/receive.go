package server

import (
	"errors"
	"io"
	"runtime"

	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/panics"
)

// serve is the connection's own goroutine. If the server ends the connection after a reply, it first sends the queued
// pub/sub output and drains the client's input, so that no TCP reset destroys the last replies.
func (d *driver) serve(id uint64) {
	defer d.close()
	defer panics.Recover("Redis connection", nil)
	for d.read() {
		if !d.advance(onOwnGoroutine) {
			d.push.Close(lingerTimeout)
			if !d.link.givenAway {
				d.link.net.linger()
			}
			return
		}
		// A read right after the reply would find nothing, and cost a system call, so other goroutines run first. If
		// this is the only active client, yielding would wake an idle thread instead, which costs more. A large command
		// takes many reads, and must not wait for all other clients after each.
		previous := d.server.lastAnswered.Swap(id)
		_, arriving := d.parser.Declared()
		if previous != id && arriving <= idleBufferBytes {
			runtime.Gosched()
		}
	}
	if d.push.UnsubscribesAtClose() { // which needs the socket
		d.push.Close(lingerTimeout)
	}
}

// close closes the socket and releases the connection's memory and subscriptions.
func (d *driver) close() {
	if !d.link.givenAway {
		_ = d.link.net.Close()
	}
	d.sequencer.Abort()
	if d.output.shared != nil { // after a panic; the messages of durable writes are still published
		d.output.confirm(d.w)
	}
	d.gate.setWriting(false)
	d.endTurn()
	d.batchMemory.Release() // if no turn has begun with them
	d.link.turn.End()
	d.transaction.end()
	d.responder.endWatch()
	d.push.Close(lingerTimeout)
	d.reader.close()
}

// read waits until the sequencer has an effect that needs the connection's own goroutine. It returns false at the end
// of the input, or if the connection must close.
func (d *driver) read() bool {
	if d.hasNewInput {
		d.beginTurn()
		return true
	}
	for d.reader.prepare() {
		err := d.receive()
		if err == nil {
			return true
		}
		if errors.Is(err, io.EOF) { // the client may have closed only its sending side, and wait for queued replies
			d.push.Close(d.server.config.WriteTimeout)
		}
		if !d.reader.survives(err) {
			break
		}
	}
	return false
}

// receive reads the socket, and answers input in the socket's callback for as long as that needs no blocking. It
// returns nil if the sequencer has an effect for the own goroutine, or if the next read needs [reader.prepare]. No
// batch is running when it returns.
func (d *driver) receive() error {
	for {
		err := d.link.transport.Receive(d.parser.Space(readBytes), d.onInput)
		if err != nil {
			d.parser.Commit(0) // returns the space that was not filled
		}
		// Also after an error: the connection must not close while the completion of a batch can use it.
		handedOver := d.catchUp()
		if handedOver {
			continue // a new batch runs, so there was input, and no error
		}
		hasEffect := d.sequencer.Next() != sequencer.Read
		if hasEffect {
			// An error is either the timeout by which handBack has ended the read, or the next read returns it again.
			return nil
		}
		if err != nil || d.reader.hasLargeBuffer() {
			return err
		}
	}
}

// catchUp takes the connection back from a running batch, and answers the input that has arrived meanwhile: no further
// input may come to trigger the callback. It returns true if it has handed the connection over again.
func (d *driver) catchUp() (handedOver bool) {
	for {
		d.reclaim()
		if !d.hasNewInput || d.sequencer.Next() != sequencer.Read {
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
	d.reader.received(n)
	d.hasNewInput = true
	isIdle := !d.handover.isRunning() && d.sequencer.Next() == sequencer.Read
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
		return d.replied && !d.reader.hasLargeBuffer() // without a reply, only a new Receive would notice a reset
	}
	return d.handover.readsMeanwhile
}
