package daemon

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"strings"

	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/placement"
)

// announcer builds the announcements by which commands find one client port of this node from another.
type announcer struct {
	node      *node.Node
	process   string
	addresses map[discovery.Port][]string
}

// newAnnouncer collects the addresses of the node's client ports, which each port announces so that CLI commands can
// find the others. If a port listens on another number than it advertises, as behind a port mapping, ":PORT" is listed
// as a second address to try.
func newAnnouncer(n *node.Node, ports *openPorts) *announcer {
	a := &announcer{node: n, process: rand.Text(), addresses: map[discovery.Port][]string{}}
	for kind, listener := range map[discovery.Port]net.Listener{
		discovery.Cluster: ports.cluster, discovery.Plain: ports.plain, discovery.HTTP: ports.http,
	} {
		advertised := kind.In(ports.advertised)
		if advertised == "" {
			continue // the port is closed, or only a Unix socket
		}
		a.addresses[kind] = []string{advertised}
		_, listening, _ := net.SplitHostPort(listener.Addr().String())
		if listening != "" && !strings.HasSuffix(advertised, ":"+listening) {
			a.addresses[kind] = append(a.addresses[kind], ":"+listening)
		}
	}
	return a
}

// encoderFor returns a function that encodes the discovery announcement of a port: which port it is, the addresses of
// the node's client ports, and the identity of process and cluster. It is computed for each request, because the node
// may join a cluster later.
func (a *announcer) encoderFor(kind discovery.Port) func() string {
	return func() string {
		announcement := discovery.Announcement{Port: kind, Process: a.process, Addresses: a.addresses}
		announcement.Tunnels = kind == discovery.Plain
		if m := a.node.Topology().Map; m != nil {
			sum := sha256.Sum256([]byte(m.Cluster.String())) // unauthenticated clients need not learn the id
			announcement.ClusterTag = hex.EncodeToString(sum[:8])
			announcement.SeparateDatabase0 = m.Settings.PlainDatabase0 == placement.DatabaseSingle
		}
		return announcement.Encode()
	}
}
