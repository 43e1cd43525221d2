package faultnet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// offloadBytes is the size of the header that the kernel puts before each frame, and expects before frames that it
	// gets (struct virtio_net_hdr). It says which checksums the sender has left to the hardware. There is no hardware,
	// so the receiver must know that it cannot check them.
	offloadBytes = 10

	// frameBytes is the size of the largest frame, one that the sender has left to the hardware to divide.
	frameBytes = offloadBytes + 14 + 64<<10

	// receiveBytes is how much the kernel buffers for a port that is not read fast enough.
	receiveBytes = 4 << 20
)

// crossbar is the switch. It reads frames from the far end of each cable, and passes each on over the link to its
// target, or over the links to all other nodes.
type crossbar struct {
	ports   []*port // by node, the host first
	stopped chan struct{}
	group   sync.WaitGroup
}

// port is the far end of a cable.
type port struct {
	node   int
	socket *os.File
	links  []*link // to each port, by node; nil to itself
}

// newCrossbar starts the test network's user-space Ethernet switch, which can delay, drop, duplicate and reorder
// frames. It opens a packet socket on the port of each node and of the host. One goroutine reads each port, and one
// delivers the delayed frames of each direction between two ports.
func newCrossbar(n *Network, seed uint64) (*crossbar, error) {
	x := &crossbar{stopped: make(chan struct{})}
	for node := Host; node <= n.nodes; node++ {
		socket, err := openPort(switchNamespace(n.name), fmt.Sprintf("p%d", node))
		if err != nil {
			x.stop()
			return nil, fmt.Errorf("open port p%d: %w", node, err)
		}
		x.ports = append(x.ports, &port{node: node, socket: socket})
	}
	for _, from := range x.ports {
		from.links = make([]*link, len(x.ports))
		for _, to := range x.ports {
			if to != from {
				// Each direction has its own generator, so that its faults do not depend on the traffic of other links.
				random := rand.New(rand.NewPCG(seed, uint64(from.node)<<32|uint64(to.node)))
				l := newLink(to.socket, random, x.stopped)
				from.links[to.node] = l
				x.group.Go(l.deliver)
			}
		}
	}
	for _, p := range x.ports {
		x.group.Go(p.forward)
	}
	return x, nil
}

// stop closes the ports and waits until all goroutines have ended.
func (x *crossbar) stop() {
	close(x.stopped)
	for _, p := range x.ports {
		_ = p.socket.Close()
	}
	x.group.Wait()
}

// heal ends the injected delay, loss, duplication and reordering on all links of the switch. Frames that are already
// queued still arrive late.
func (x *crossbar) heal() {
	for _, from := range x.ports {
		for _, l := range from.links {
			if l != nil {
				l.set(Link{})
			}
		}
	}
}

// forward is the receive loop of one port of the test switch. It reads Ethernet frames until the socket is closed, and
// passes each to the link towards its destination MAC address, or to all links for a broadcast. The links inject the
// faults.
func (p *port) forward() {
	frame := make([]byte, frameBytes)
	for {
		n, err := p.socket.Read(frame)
		if errors.Is(err, unix.ENETDOWN) { // reported once when the other end is removed
			continue
		}
		if err != nil {
			return
		}
		// After the kernel's offload header comes the Ethernet header of 14 bytes. Its first 6 are the destination.
		if n < offloadBytes+14 {
			continue
		}
		target := target(frame[offloadBytes : offloadBytes+6])
		for node, l := range p.links {
			if l != nil && (target == broadcast || target == node) {
				l.send(frame[:n])
			}
		}
	}
}

// broadcast is the target of frames for all nodes.
const broadcast = -1

// target returns the node with a hardware address, as assigned by mac, or broadcast.
func target(address []byte) int {
	if address[0] == 0x02 && address[1] == 'k' && address[2] == 'k' {
		return int(address[5])
	}
	return broadcast
}
