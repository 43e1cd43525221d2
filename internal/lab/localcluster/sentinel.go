package localcluster

import (
	"net"
	"strconv"

	"github.com/katakv/katakv/internal/base/freeport"
)

// assignSentinel gives a node a Sentinel port if the options ask for one. The node keeps the port that it had, or gets
// the next in the sequence of its other ports. If that one is taken it gets a free one, so a cluster that was created
// without sentinels always starts.
func (n *layoutNode) assignSentinel(options *Options) error {
	if !options.Sentinel {
		n.Sentinel = ""
		return nil
	}
	host, _, err := net.SplitHostPort(n.Peer)
	if err != nil {
		return err
	}
	port := portOf(n.Sentinel)
	// The node's ports form a sequence only if they come from portsFrom. Otherwise they are arbitrary free ones.
	if port == 0 && portOf(n.HTTP) == portOf(n.Peer)+(portsPerNode-1)*portDistance {
		port = portOf(n.HTTP) + portDistance
	}
	if port == 0 || freeport.Probe(loopback(port)) != nil {
		free, err := freeport.Reserve(1)
		if err != nil {
			return err
		}
		port = free[0]
	}
	n.Sentinel = net.JoinHostPort(host, strconv.Itoa(port))
	return nil
}

// portOf returns the port of an address, or zero if it has none.
func portOf(address string) int {
	_, text, _ := net.SplitHostPort(address)
	port, _ := strconv.Atoi(text)
	return port
}
