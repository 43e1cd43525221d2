package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/raft/wire"
)

// receiver holds the inbound connection for one peer and class of messages, and counts what has arrived.
type receiver struct {
	conn net.Conn      // nil when there is none
	done chan struct{} // closed when no more messages of conn will be passed to the Handler

	messages, bytes atomic.Uint64
}

// accept accepts connections on the peer port until the transport stops. After an error, such as a lack of file
// descriptors, it retries with exponential backoff.
func (t *Transport) accept() {
	wait := time.Duration(0)
	for {
		conn, err := t.cfg.Listener.Accept()
		if t.ctx.Err() != nil {
			if err == nil {
				_ = conn.Close()
			}
			return
		}
		if err != nil {
			wait = backoff.Exponential{First: t.cfg.Limits.MinBackoff, Max: maxAcceptWait}.Next(wait)
			t.log.Error("cannot accept a peer connection", "error", err, "retry in", wait)
			if !clock.SleepUnless(t.group.Stopped(), wait) {
				return
			}
			continue
		}
		wait = 0
		if !t.startInbound(conn) {
			t.refusals.log(conn, "inbound", fmt.Sprintf("more than %d connections", t.cfg.Limits.MaxInbound))
			_ = conn.Close()
		}
	}
}

// startInbound starts the goroutine of an accepted connection. It returns false, and leaves the connection open, if
// Limits.MaxInbound is reached. If the transport is stopping, it closes the connection and returns true.
func (t *Transport) startInbound(conn net.Conn) bool {
	t.mu.Lock()
	full := t.mu.inbound >= t.cfg.Limits.MaxInbound
	if !full {
		t.mu.inbound++
	}
	t.mu.Unlock()
	if full {
		return false
	}
	release := func() {
		t.untrack(conn)
		t.mu.Lock()
		t.mu.inbound--
		t.mu.Unlock()
	}
	if !t.track(conn) || !t.group.Start(func() { defer release(); t.inbound(conn) }) {
		release()
	}
	return true
}

// inbound handles one accepted connection until it ends. It answers the handshake, and then serves either admin
// requests or a peer's messages, as the Hello asks. A refused node still gets an answer, which has the reason.
func (t *Transport) inbound(conn net.Conn) {
	enableKeepAlive(conn)
	if conn.SetDeadline(clock.Wall().Add(t.cfg.Limits.HandshakeTimeout)) != nil {
		return
	}
	var from *caller
	hello, err := readHandshake[*wire.Hello](conn)
	if err == nil {
		from, err = t.authenticate(conn, hello)
	}
	if err != nil {
		if !errors.Is(err, io.EOF) { // a client that sends nothing only checks whether the port is open
			t.refusals.log(conn, "handshake", err.Error())
		}
		if errors.Is(err, errRedisClient) {
			redirectRedisClient(conn)
		}
		return
	}
	me, hello := t.Identity(), from.hello
	answer := t.hello(me)
	answer.To, answer.Carries, answer.Purpose = hello.From, hello.Carries, hello.Purpose
	answer.Error, answer.Outdated = t.checkHello(me, from)
	if answer.Error != "" {
		nth := 1
		if me.Self == 0 { // this node may be about to join a cluster, so only persistent refusals are logged
			nth = logAfterRefusals
		}
		t.refusals.logNth(nth, conn, fmt.Sprintf("node %v", hello.From), answer.Error)
	}
	if writeHello(from.conn, answer) != nil || answer.Error != "" {
		return
	}
	if hello.Purpose == wire.PurposeAdmin {
		t.serveAdmin(from)
		return
	}
	if conn.SetDeadline(time.Time{}) != nil {
		return
	}
	t.recordSource(conn, hello)
	t.receive(conn, peerClass{hello.From, hello.Carries})
}

// checkHello decides whether to accept an inbound connection, and returns the reason for a refusal, or "". A connection
// for peer messages must come from a member of this cluster. An admin connection is open to all, but if it comes from a
// member, Config.Admit is asked as well: that is how a starting node learns whether it is accepted. outdated is set if
// the other node's data directory is an old copy.
func (t *Transport) checkHello(me Identity, from *caller) (reason string, outdated bool) {
	hello := from.hello
	if reason := checkVersions(hello); reason != "" {
		return reason, false
	}
	speaks := hello.Purpose == wire.PurposePeer
	switch {
	case speaks && t.cfg.Restarting:
		return "this node is restarting, and has not opened its data yet", false
	case speaks:
		if reason := checkPeer(me, hello); reason != "" {
			return reason, false
		}
	case hello.Purpose != wire.PurposeAdmin:
		return fmt.Sprintf("unknown purpose %d", hello.Purpose), false
	case hello.From == 0, hello.From == me.Self, hello.Cluster != me.Cluster:
		return "", false // an administrator, or a node of which this one knows nothing
	}
	if from.notMember != nil {
		return from.notMember.Error(), false
	}
	if t.cfg.Admit == nil {
		return "", false
	}
	return t.cfg.Admit(hello, speaks)
}

// receive passes the messages of an inbound peer connection to the Handler, until the connection breaks or is replaced.
// There is one such connection for each peer and class of messages, so this one replaces any older one.
func (t *Transport) receive(conn net.Conn, l peerClass) {
	done := make(chan struct{})
	defer close(done)
	r, older := t.setReceiver(conn, l, done)
	defer t.endReceiving(r, conn)
	t.refusals.forget(fmt.Sprintf("node %v", l.node))
	if older != nil {
		// Wait until the last message of the older connection was handled, so that messages of a class stay in order.
		select {
		case <-older:
		case <-t.group.Stopped():
			return
		}
	}
	t.sender(l) // connects back, so that the first answer, which has the same class, is not lost
	for _, s := range t.sendersOf(l.node) {
		s.retrySoon() // the node has just connected, so it is probably reachable
	}
	frames := newFrameReader(socket.Wrap(conn), wire.MaxPayloadBytes, readBufferBytes)
	for {
		m, size, err := frames.next()
		if err == nil && !allowedOn(m, l.class) {
			err = fmt.Errorf("%T on a %v connection", m, l.class)
		}
		if err != nil {
			t.logEnd(conn, l, err)
			return
		}
		if f, ok := m.(*wire.Forward); ok && f.Invalid != nil {
			t.log.Warn("rejected a forwarded request", "node", l.node, "error", f.Invalid.Message)
		}
		r.messages.Add(1)
		r.bytes.Add(uint64(size))
		t.cfg.Handler.Receive(l.node, m)
	}
}

// allowedOn reports whether a message that has arrived on a peer connection of a class may be passed to the Handler.
// Handshake and admin messages may not. Neither may a message of another class, since order is kept only within one
// connection.
func allowedOn(m wire.Message, class wire.Class) bool {
	switch m.(type) {
	case *wire.Hello, *wire.NodeStatusRequest, *wire.NodeStatus, *wire.BootstrapRequest, *wire.BootstrapReply,
		*wire.AdminError, *wire.JoinRequest, *wire.JoinReply, *wire.Challenge, *wire.Login:
		return false
	default:
		return m.Class() == class
	}
}

// setReceiver makes conn the inbound connection for a peer and class of messages, and closes the previous one.
// older is nil if there was none. Otherwise it is closed once the previous connection's last message was handled, which
// the caller awaits to keep messages in order.
func (t *Transport) setReceiver(conn net.Conn, l peerClass, done chan struct{}) (r *receiver, older <-chan struct{}) {
	t.mu.Lock()
	r = t.mu.receivers[l]
	if r == nil {
		r = &receiver{}
		t.mu.receivers[l] = r
	}
	replaced, olderDone := r.conn, r.done
	r.conn, r.done = conn, done
	t.mu.Unlock()
	if replaced == nil {
		return r, nil
	}
	_ = replaced.Close() // the goroutine that reads it then cleans up
	return r, olderDone
}

// endReceiving unregisters an inbound connection that has ended, unless a newer one has already replaced it.
func (t *Transport) endReceiving(r *receiver, conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.conn == conn {
		r.conn, r.done = nil, nil
	}
}

// logEnd logs why an inbound connection has ended. A network failure or a close is routine, and logged at debug level.
// An invalid message is logged as an error.
func (t *Transport) logEnd(conn net.Conn, l peerClass, err error) {
	attributes := []any{"node", l.node, "class", l.class, "from", conn.RemoteAddr(), "error", err}
	var network net.Error
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.As(err, &network) {
		t.log.Debug("connection from node ended", attributes...)
		return
	}
	t.log.Error("closed a peer connection after an invalid message", attributes...)
}
