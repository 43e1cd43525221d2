package localcluster

import (
	"fmt"

	"github.com/katakv/katakv/internal/base/freeport"
)

const maxPort = 1<<16 - 1

// portDistance is the distance between the four ports of a node: peers, clusters, plain clients and HTTP. So up to that
// many nodes can have consecutive ports.
const portDistance = 100

// portsFrom returns the ports of count nodes from number id on, if first is the peer port of node 1: with 7101, node 2
// has 7102, 7202, 7302 and 7402.
func portsFrom(first, id, count int) []int {
	var ports []int
	for n := range count {
		for i := range portsPerNode {
			ports = append(ports, first+id-1+n+i*portDistance)
		}
	}
	return ports
}

// choosePorts returns portsPerNode ports for each of count nodes, the first of which has the number id. It prefers the
// predictable ports that [portsFrom] derives from options.FirstPort. If one is unavailable it picks arbitrary free
// ports for all, or fails if options.RequirePorts is set. taken is the address in use that caused this fallback.
func choosePorts(options *Options, id, count int) (ports []int, taken string, err error) {
	if options.FirstPort == 0 {
		ports, err = freeport.Reserve(portsPerNode * count)
		return ports, "", err
	}
	ports = portsFrom(options.FirstPort, id, count)
	// With more than portDistance nodes, the ports of one kind would run into those of the next kind.
	if last := ports[len(ports)-1]; id+count-1 > portDistance || last > maxPort {
		err = fmt.Errorf("too few ports for %d nodes from port %d: lower --first-port", id+count-1, options.FirstPort)
	}
	for _, port := range ports {
		if err != nil {
			break
		}
		if err = freeport.Probe(loopback(port)); err != nil {
			taken = loopback(port)
			err = fmt.Errorf("%s is not free (%w): stop the process that uses it, or choose another first port",
				taken, err)
		}
	}
	if err == nil || options.RequirePorts {
		return ports, "", err
	}
	ports, err = freeport.Reserve(portsPerNode * count)
	return ports, taken, err
}
