package transport

import (
	"net"
	"syscall"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// ControlPackets returns the packet counters of the control connections with a node. These carry a steady trickle of
// small messages, so they show the loss on the path, not the congestion that a bulk transfer causes for itself.
func (t *Transport) ControlPackets(node katakv.NodeID) wire.Packets {
	key := peerClass{node, wire.ClassControl}
	var outbound, inbound net.Conn
	t.mu.RLock()
	s := t.mu.senders[key]
	if r := t.mu.receivers[key]; r != nil {
		inbound = r.conn
	}
	t.mu.RUnlock()
	if s != nil {
		outbound, _ = s.connection()
	}
	return wire.Packets{Sent: packetsOf(outbound).Sent, Received: packetsOf(inbound).Received}
}

// packetsOf returns the counters of a connection, also beneath TLS. They are zero if it is nil, closed or not TCP.
func packetsOf(conn net.Conn) (packets wire.Packets) {
	socket, ok := beneathTLS(conn).(syscall.Conn)
	if !ok {
		return packets
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return packets
	}
	_ = raw.Control(func(fd uintptr) { packets = readPackets(int(fd)) })
	return packets
}
