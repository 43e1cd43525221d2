package transport

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Transport has the connections of one node to the others. Use New to create one.
type Transport struct {
	cfg      Config
	log      *slog.Logger
	identity atomic.Pointer[Identity]
	refusals *refusals

	group  *group.Group
	ctx    context.Context // cancelled by Stop; for opening connections
	cancel context.CancelFunc

	mu struct {
		sync.RWMutex
		started  bool
		stopping bool
		conns    map[net.Conn]struct{} // all open connections, which Stop closes
		inbound  int                   // accepted and not yet closed
		senders  map[peerClass]*sender
		// receivers has the inbound connection of each peer and class. Elements are never removed, because they have
		// counters.
		receivers map[peerClass]*receiver
		sources   map[katakv.NodeID]source // of each peer's latest inbound connection
	}
}

// peerClass identifies the connection of one class in one direction between this node and another.
type peerClass struct {
	node  katakv.NodeID
	class wire.Class
}

// New returns a Transport that is not started. Listener, Resolve and Handler must be set.
func New(cfg Config) *Transport {
	invariant.Check(cfg.Listener != nil && cfg.Resolve != nil && cfg.Handler != nil,
		"transport without a listener, resolver or handler")
	cfg.Limits.setDefaults()
	if cfg.Dial == nil {
		cfg.Dial = DialTCP
	}
	if cfg.Guard == nil {
		cfg.Guard = Unguarded{}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	t := &Transport{cfg: cfg, log: cfg.Logger, refusals: newRefusals(cfg.Logger), group: group.New()}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	identity := cfg.Identity
	t.identity.Store(&identity)
	t.mu.conns = map[net.Conn]struct{}{}
	t.mu.senders = map[peerClass]*sender{}
	t.mu.receivers = map[peerClass]*receiver{}
	t.mu.sources = map[katakv.NodeID]source{}
	return t
}

// Start begins to accept connections and to send. It may be called once.
func (t *Transport) Start() {
	t.mu.Lock()
	invariant.Check(!t.mu.started, "transport started twice")
	t.mu.started = true
	t.mu.Unlock()
	t.group.Start(t.accept)
}

// Stop closes the listener and all connections and waits until every goroutine has ended. Messages that are not written
// yet are lost. It may be called twice, and without Start.
func (t *Transport) Stop() {
	t.mu.Lock()
	t.mu.stopping = true
	open := slices.Collect(maps.Keys(t.mu.conns))
	t.mu.Unlock()

	t.group.Signal()
	t.cancel()
	_ = t.cfg.Listener.Close() // closing twice is harmless, and a failure changes nothing
	for _, conn := range open {
		_ = conn.Close()
	}
	t.group.Wait()
}

// Identity returns this node's identity.
func (t *Transport) Identity() Identity { return *t.identity.Load() }

// SetIdentity sets the identity of a node that has become part of a cluster. It must not change afterwards.
func (t *Transport) SetIdentity(next Identity) {
	old := t.identity.Swap(&next)
	invariant.Check(old.Self == 0 || *old == next, "identity changes from %+v to %+v", *old, next)
}

// Send queues a message for a node. It never blocks. It encodes m before it returns and keeps no reference to it. It
// returns false if the message will not arrive: there is no connection, the queue is full, or m is too large. After
// true the message will be written unless the connection breaks.
func (t *Transport) Send(to katakv.NodeID, m wire.Message) bool {
	s := t.sender(peerClass{to, m.Class()})
	if s == nil {
		return false
	}
	err := s.enqueue(m)
	if errors.Is(err, wire.ErrTooLarge) {
		// No node can receive such a message: the code that made it lacks a limit.
		t.log.Error("message dropped", "node", to, "class", s.class, "error", err)
	}
	return err == nil
}

// sender returns the sender for a peer and class of messages, and starts it on first use. It returns nil if this node
// may not connect yet or is in no cluster, if the peer is unknown or this node itself, or if the transport is not
// running.
func (t *Transport) sender(l peerClass) *sender {
	t.mu.RLock()
	s := t.mu.senders[l]
	t.mu.RUnlock()
	if s != nil {
		return s
	}
	if t.cfg.MayConnect != nil && !t.cfg.MayConnect() {
		return nil
	}
	if _, known := t.cfg.Resolve(l.node); !known {
		return nil
	}
	if self := t.Identity().Self; self == 0 || self == l.node {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	// The callbacks above run without the lock, so another goroutine may have started the sender meanwhile.
	if s := t.mu.senders[l]; s != nil {
		return s
	}
	if !t.mu.started || t.mu.stopping {
		return nil
	}
	s = newSender(t, l)
	if !t.group.Start(s.run) {
		return nil
	}
	t.mu.senders[l] = s
	return s
}

// Refresh must be called when the address of a node may have changed. It closes connections to an old address and
// starts attempts to connect at once. If the node has no address any more, it closes all connections with it, also
// those that the node opened. When the node connects again, Admit gives it the reason.
func (t *Transport) Refresh(node katakv.NodeID) {
	address, known := t.cfg.Resolve(node)
	for _, s := range t.sendersOf(node) {
		s.refresh(address)
	}
	if known {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for l, r := range t.mu.receivers {
		if l.node == node && r.conn != nil {
			_ = r.conn.Close() // the goroutine that reads it then cleans up
		}
	}
}

// sendersOf returns the running senders to a node, at most one for each class of messages.
func (t *Transport) sendersOf(node katakv.NodeID) []*sender {
	t.mu.RLock()
	defer t.mu.RUnlock()
	var found []*sender
	for class := range wire.ClassCount {
		if s := t.mu.senders[peerClass{node, class}]; s != nil {
			found = append(found, s)
		}
	}
	return found
}

// removeSender removes a sender whose node has no address any more.
func (t *Transport) removeSender(s *sender) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.senders[s.peerClass] == s {
		delete(t.mu.senders, s.peerClass)
	}
}

// track registers conn, so that Stop closes it. After Stop was called, it closes conn and returns false.
func (t *Transport) track(conn net.Conn) bool {
	t.mu.Lock()
	stopping := t.mu.stopping
	if !stopping {
		t.mu.conns[conn] = struct{}{}
	}
	t.mu.Unlock()
	if stopping {
		_ = conn.Close()
	}
	return !stopping
}

// untrack closes conn and removes it from the registered ones.
func (t *Transport) untrack(conn net.Conn) {
	_ = conn.Close() // nothing depends on the result
	t.mu.Lock()
	delete(t.mu.conns, conn)
	t.mu.Unlock()
}
