package localcluster

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"

	"github.com/katakv/katakv/internal/base/freeport"
)

// gateBufferBytes is how much a gate reads at a time. A shut gate holds at most that much for each direction of a
// connection, in addition to the kernel's buffers.
const gateBufferBytes = 32 << 10

// gate is a proxy for the peer port of a node. The other nodes connect to it, and it forwards data in both directions.
// While it is shut it forwards nothing and refuses nothing, like a pulled cable; data arrives late when it opens again.
//
//	others ──> gate, at the node's address ──> the node
type gate struct {
	listener net.Listener
	target   string
	group    sync.WaitGroup
	mu       struct {
		sync.Mutex
		open   chan struct{} // closed while the gate is open
		conns  map[net.Conn]struct{}
		closed bool
	}
}

// openGate starts a TCP proxy from a node's advertised peer address to target, where the node really listens. The proxy
// forwards data until [gate.shut] simulates a network partition.
func openGate(address, target string) (*gate, error) {
	listener, err := net.Listen("tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		err = errors.Join(errPortTaken, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open a gate: %w", err)
	}
	g := &gate{listener: listener, target: target}
	g.mu.conns = map[net.Conn]struct{}{}
	g.mu.open = make(chan struct{})
	close(g.mu.open)
	g.group.Go(g.accept)
	return g, nil
}

// shut makes the proxy stop forwarding, to simulate a network partition. It replaces the closed channel mu.open by a
// new one, on which the forwarding goroutines then block. It does nothing after close, which waits for them.
func (g *gate) shut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-g.mu.open:
		if !g.mu.closed {
			g.mu.open = make(chan struct{})
		}
	default: // it is shut
	}
}

// open continues forwarding.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.openLocked()
}

func (g *gate) openLocked() {
	select {
	case <-g.mu.open:
	default:
		close(g.mu.open)
	}
}

// close stops the proxy for good: it closes all connections and waits until all goroutines have ended. It first opens a
// shut gate, because goroutines that are blocked in wait would not notice their closed connections.
func (g *gate) close() {
	_ = g.listener.Close()
	g.mu.Lock()
	g.mu.closed = true
	g.openLocked()
	for conn := range g.mu.conns {
		_ = conn.Close()
	}
	g.mu.Unlock()
	g.group.Wait()
}

// accept is the accept loop of the proxy that simulates partitions: it forwards each connection to the node on a new
// goroutine, until the listener fails or is closed.
func (g *gate) accept() {
	for {
		conn, err := g.listener.Accept()
		if err != nil {
			return
		}
		g.group.Go(func() { g.serve(conn) })
	}
}

// serve proxies one connection from a peer to the node, in both directions. While the gate is shut, the node is not
// dialed yet. If the node does not accept the connection, serve closes that of the peer.
func (g *gate) serve(outside net.Conn) {
	if !g.track(outside) {
		return
	}
	defer g.untrack(outside)
	g.wait()
	inside, err := net.Dial("tcp", g.target)
	if err != nil || !g.track(inside) {
		return
	}
	defer g.untrack(inside)
	var back sync.WaitGroup
	back.Go(func() { g.pass(outside, inside) })
	g.pass(inside, outside)
	back.Wait()
}

// pass forwards data from one connection to the other until one of them ends, and then closes both.
func (g *gate) pass(to, from net.Conn) {
	defer to.Close()
	defer from.Close()
	buffer := make([]byte, gateBufferBytes)
	for {
		// The wait comes after the read, because the gate may be shut while Read blocks. A partition must hold back
		// that data, and also the end of the connection.
		n, err := from.Read(buffer)
		g.wait()
		if n > 0 {
			if _, failed := to.Write(buffer[:n]); failed != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// wait returns when the gate is open.
func (g *gate) wait() {
	g.mu.Lock()
	open := g.mu.open
	g.mu.Unlock()
	<-open
}

// track adds a connection to those that close closes. If the gate is closed already, it closes the connection and
// returns false.
func (g *gate) track(conn net.Conn) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.closed {
		_ = conn.Close()
		return false
	}
	g.mu.conns[conn] = struct{}{}
	return true
}

func (g *gate) untrack(conn net.Conn) {
	_ = conn.Close()
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.mu.conns, conn)
}

// errNoGate is returned by Cut and Heal for a node without a gate.
var errNoGate = errors.New("the node has no gate: name it in Options.Gated")

// Cut simulates a one-way network partition, without root privileges: no data reaches the node's peer port, but
// connections are not refused. The node's own connections to others still work.
func (n *Node) Cut() error {
	if n.gate == nil {
		return fmt.Errorf("cut node %d off: %w", n.ID, errNoGate)
	}
	n.gate.shut()
	return nil
}

// Heal ends a Cut. Data sent meanwhile arrives now.
func (n *Node) Heal() error {
	if n.gate == nil {
		return fmt.Errorf("heal node %d: %w", n.ID, errNoGate)
	}
	n.gate.open()
	return nil
}

// openGates starts a proxy on the advertised peer address of each node in Options.Gated, so that [Node.Cut] can
// partition the node later. The node itself listens on another free port, behind the proxy.
func (c *Cluster) openGates() error {
	for _, n := range c.Nodes {
		if !slices.Contains(c.options.Gated, n.ID) {
			continue
		}
		ports, err := freeport.Reserve(1)
		if err != nil {
			return err
		}
		if n.gate, err = openGate(n.Peer, loopback(ports[0])); err != nil {
			return fmt.Errorf("node %d: %w", n.ID, err)
		}
	}
	return nil
}

func (c *Cluster) closeGates() {
	for _, n := range c.Nodes {
		if n.gate != nil {
			n.gate.close()
		}
	}
}
