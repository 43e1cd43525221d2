package transport

import (
	"context"
	"net"
	"net/netip"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// A node that restarts with a new IP address reaches its peers at once, but their resolvers return its old address
// until the record expires. So if a peer's host name fails, the sender tries the IP address from which that peer is
// connected, with the same port.
//
// That address is only a hint, and gets no more trust than an answer from DNS. It comes from a connection that has
// passed TLS and the handshake, and the connection to it must pass both again, for the same host name and node id.
// Behind NAT or a proxy the attempt fails, and the node is found once its name resolves.

// source is where a start of a peer has connected from.
type source struct {
	ip   netip.Addr
	boot katakv.BootID
}

// sourceIP returns the IP address of the host that has opened a connection. It is invalid if the connection comes from
// this host, as through a sidecar proxy.
func sourceIP(conn net.Conn) netip.Addr {
	remote, local := ipOf(conn.RemoteAddr()), ipOf(conn.LocalAddr())
	if remote == local || remote.IsLoopback() != local.IsLoopback() {
		return netip.Addr{}
	}
	return remote
}

// ipOf returns the IP address of a TCP endpoint, and the invalid address for any other.
func ipOf(address net.Addr) netip.Addr {
	tcp, _ := address.(*net.TCPAddr)
	return tcp.AddrPort().Addr().Unmap()
}

// recordSource notes the origin of an admitted connection. If the peer has restarted with another IP address, it closes
// the connections to the former one, which TCP would give up only after unacknowledgedTimeout.
func (t *Transport) recordSource(conn net.Conn, hello *wire.Hello) {
	now := source{ip: sourceIP(conn), boot: hello.Boot}
	t.mu.Lock()
	before := t.mu.sources[hello.From]
	t.mu.sources[hello.From] = now
	t.mu.Unlock()
	readdressed := before.ip.IsValid() && now.ip.IsValid() && now.ip != before.ip && now.boot != before.boot
	if !readdressed {
		return
	}
	if t.cfg.Readdressed != nil {
		t.cfg.Readdressed(hello.From)
	}
	for _, s := range t.sendersOf(hello.From) {
		if out, _ := s.connection(); out != nil && ipOf(out.RemoteAddr()) == before.ip {
			_ = out.Close() // closeWhenPeerCloses notices it
		}
	}
}

// connectToSource connects to a peer whose address has failed, at the IP address from which its control connection
// comes. It returns nil if there is none, if address has no host name, or if the attempt fails. Such a failure says
// nothing about the peer, since the IP address may be that of a gateway.
func (t *Transport) connectToSource(s *sender, address string) net.Conn {
	t.mu.RLock()
	control, ip := t.mu.receivers[peerClass{s.node, wire.ClassControl}], t.mu.sources[s.node].ip
	connected := control != nil && control.conn != nil
	t.mu.RUnlock()
	if !connected || !ip.IsValid() || !HasHostName(address) {
		return nil
	}
	conn, err := t.connect(context.WithValue(t.ctx, chosenIP{}, ip), s, address)
	if err != nil {
		t.log.Debug("no connection to the source address of a node", "node", s.node, "ip", ip, "error", err)
		return nil
	}
	if s.class == wire.ClassControl {
		t.log.Info("a node's host name does not lead to it, so the IP address from which it connects is used",
			"node", s.node, "address", address, "ip", ip)
	}
	return conn
}
