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

// gateBufferBytes is how much a gate reads at a time. So much does it hold for a connection while it is shut, besides
// the buffers of the kernel.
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

// openGate listens at an address and forwards to target.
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

// shut stops forwarding.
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

// close closes all connections and waits until all goroutines have ended.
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

func (g *gate) accept() {
	for {
		conn, err := g.listener.Accept()
		if err != nil {
			return
		}
		g.group.Go(func() { g.serve(conn) })
	}
}

// serve connects a peer with the node. If the node does not accept the connection, it closes that of the peer.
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

// Cut keeps everything from reaching the node's peer port, without special rights; connections are not refused. The
// node's own connections to others still work, as when a cable is broken in one direction.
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

// openGates opens the gates of the nodes in Options.Gated. Each such node listens on another free port.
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
