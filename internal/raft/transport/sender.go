package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/raft/wire"
)

// errGone ends a sender whose node has no address any more.
var errGone = errors.New("the node is not in the cluster map")

// warnAfterFailures is how often connecting to a node must fail in a row before that is logged as a warning. Most nodes
// are back within the two or three seconds that this takes. Only the control class logs it, as the other classes fail
// for the same reason.
const warnAfterFailures = 7

// sender sends the messages of one class to one peer: it has a queue of encoded frames, and a goroutine that keeps a
// connection open and writes to it.
type sender struct {
	peerClass
	t *Transport
	queue
	random   *rand.Rand    // used by run only
	retryNow chan struct{} // capacity 1; receiving an element ends the wait before the next attempt
}

// newSender returns the sender of one class of messages to a peer, not yet started. Each sender has its own random
// sequence for the jitter of reconnects, so that senders do not all retry at once.
func newSender(t *Transport, l peerClass) *sender {
	return &sender{
		peerClass: l,
		t:         t,
		queue:     newQueue(t.cfg.Limits.QueueBytes[l.class], t.cfg.Limits.AnswerBytes, t.cfg.Limits.QueueMessages),
		random:    rand.New(rand.NewPCG(t.cfg.Seed, uint64(l.node)<<8|uint64(l.class))),
		retryNow:  make(chan struct{}, 1),
	}
}

// run is the goroutine that keeps a connection to one peer open for one class of messages, and writes the queue to it.
// After a failure it notifies the Handler and reconnects with backoff. It ends when the transport stops, or the node is
// no longer in the cluster map.
func (s *sender) run() {
	defer s.t.removeSender(s)
	logged := "" // the last failure that was logged as a warning: each is logged once
	for failures := 0; ; {
		conn, address, err := s.dial()
		if s.t.ctx.Err() != nil {
			if err == nil {
				s.t.untrack(conn)
			}
			return
		}
		if err == nil {
			logged = ""
			began := clock.Monotonic()
			err = s.serve(conn, address)
			// Only a connection that has lasted resets the backoff, or one that breaks at once would cause a tight
			// loop.
			if clock.Monotonic()-began > s.t.cfg.Limits.MaxBackoff {
				failures = 0
			}
		}
		if s.t.ctx.Err() != nil {
			return
		}
		if s.down() {
			s.t.cfg.Handler.PeerDown(s.node, s.class)
		}
		if errors.Is(err, errGone) {
			return
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			s.t.cfg.Handler.PeerRefused(s.node)
		}
		level := slog.LevelDebug
		if text := err.Error(); text != logged && s.worthWarning(failures, err) {
			logged, level = text, slog.LevelWarn
		}
		s.t.log.Log(s.t.ctx, level, "no connection to node",
			"node", s.node, "class", s.class, "address", address, "error", err)
		if outdated, ok := errors.AsType[*OutdatedError](err); ok && s.t.cfg.Outdated != nil {
			s.t.cfg.Outdated(outdated.Reason)
		}
		if errors.Is(err, ErrRefused) { // after logging the reason, as the handler may end the process
			s.t.cfg.Handler.PeerDenied(s.node, address)
		}
		if !s.wait(failures) {
			return
		}
		failures++
	}
}

// worthWarning reports whether a failure to connect is logged as a warning: at once for a TLS error or a refusal in the
// handshake, and otherwise after warnAfterFailures attempts. Only the control connection warns, since the other classes
// fail for the same reason. A refused TCP connection is left to [Handler.PeerRefused].
func (s *sender) worthWarning(failures int, err error) bool {
	if s.class != wire.ClassControl || errors.Is(err, syscall.ECONNREFUSED) {
		return false
	}
	if _, foreign := errors.AsType[*tlsconfig.Error](err); foreign {
		return true
	}
	return failures >= warnAfterFailures || errors.Is(err, ErrRefused) && !errors.Is(err, errNoIdentity)
}

// dial makes one attempt to connect.
func (s *sender) dial() (conn net.Conn, address string, err error) {
	address, known := s.t.cfg.Resolve(s.node)
	if !known {
		return nil, "", errGone
	}
	conn, err = tryAddresses(s.t.ctx, address, func(ctx context.Context) (net.Conn, error) {
		return s.t.connect(ctx, s, address)
	})
	if err == nil {
		return conn, address, nil
	}
	if conn = s.t.connectToSource(s, address); conn != nil {
		return conn, address, nil
	}
	return nil, address, err
}

// serve marks a new connection as up, and writes queued messages to it in batches until it breaks or the transport
// stops. It then closes the connection. A second goroutine notices when the peer closes it, even while there is nothing
// to write.
func (s *sender) serve(conn net.Conn, address string) error {
	defer s.t.untrack(conn)
	broken := make(chan struct{})
	if !s.t.group.Start(func() { closeWhenPeerCloses(conn, broken) }) {
		return net.ErrClosed
	}
	s.up(conn, address)
	s.t.log.Debug("connected to node", "node", s.node, "class", s.class, "address", address)
	// The peer is reachable, so its senders of other classes need not wait out their backoff.
	for _, sibling := range s.t.sendersOf(s.node) {
		sibling.retrySoon()
	}
	s.t.cfg.Handler.PeerUp(s.node, s.class)
	out := socket.Wrap(conn)
	write := func(part []byte) error { return out.WriteWithin(s.t.cfg.Limits.WriteTimeout, part) }
	for {
		batch := s.take()
		if batch.Len() == 0 {
			select {
			case <-s.wake:
				// Go runs a woken goroutine next, which would mean one write per message. Let others queue theirs.
				if s.class != wire.ClassControl {
					runtime.Gosched()
				}
				continue
			case <-broken:
				return errors.New("the connection broke")
			case <-s.t.group.Stopped():
				return net.ErrClosed
			}
		}
		err := batch.Write(write)
		if err != nil {
			return fmt.Errorf("write: %w", err)
		}
		s.counters.writes.Add(1)
		s.written(batch)
	}
}

// closeWhenPeerCloses closes conn as soon as the peer does. It may read, because the peer sends nothing on this
// connection after the handshake.
func closeWhenPeerCloses(conn net.Conn, broken chan<- struct{}) {
	var b [1]byte
	_, _ = conn.Read(b[:])
	_ = conn.Close()
	close(broken)
}

// wait sleeps before the next attempt to connect, with exponential backoff and jitter: the time doubles with each
// failure, up to a limit, and half of it is random. retrySoon ends the sleep early. It returns false when the transport
// stops.
func (s *sender) wait(failures int) bool {
	longest := backoff.Exponential{First: s.t.cfg.Limits.MinBackoff, Max: s.t.cfg.Limits.MaxBackoff}.Delay(failures)
	timer := clock.NewTimer(longest/2 + time.Duration(s.random.Int64N(int64(longest/2)+1)))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-s.retryNow:
		return true
	case <-s.t.group.Stopped():
		return false
	}
}

// retrySoon makes a disconnected sender skip its backoff and reconnect now, because there is a sign that the peer is
// reachable. It never blocks.
func (s *sender) retrySoon() {
	if !s.isDown() {
		return
	}
	select {
	case s.retryNow <- struct{}{}:
	default:
	}
}

// refresh closes the connection if it is to another address.
func (s *sender) refresh(address string) {
	if conn, connected := s.connection(); conn != nil && connected != address {
		_ = conn.Close() // closeWhenPeerCloses notices it, and serve returns
	}
	s.retrySoon()
}
