package remote

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/client"
)

// NodeTimeout is how long a node may take to accept a connection, before another one is tried.
const NodeTimeout = 3 * time.Second

// Nodes are the plain ports of a KataKV cluster, each of which has all keys.
type Nodes struct {
	addrs []string
	next  atomic.Uint64
	// Strong is set before changes are followed: reads must then be strong, whatever the cluster's default is.
	Strong bool
}

// FromCluster returns a cluster as a source. addrs are the plain ports of some nodes: any that answers is used.
func FromCluster(addrs []string) Server {
	return Server{Addr: "the cluster", Nodes: &Nodes{addrs: addrs}, Database: AllDatabases}
}

// ClusterIDs returns the cluster id that each node of a source from [FromCluster] reports; "" for a node that does not.
func (s *Server) ClusterIDs(ctx context.Context) (ids []string) {
	for _, node := range s.Inspect(ctx, s.Nodes.addrs) {
		ids = append(ids, node.Info[ClusterIDField])
	}
	return ids
}

// dial connects to a node of the cluster. It tries each address at most once, in round-robin order across calls, and
// returns the last error if all fail. With Strong set it selects strong reads, because a stale read could miss a change
// that the CDC feed has already reported.
func (n *Nodes) dial(ctx context.Context, options client.Options) (conn *client.Conn, err error) {
	for range n.addrs {
		addr := n.addrs[n.next.Add(1)%uint64(len(n.addrs))]
		limited, cancel := context.WithTimeout(ctx, NodeTimeout)
		conn, err = client.Dial(limited, addr, options)
		cancel()
		if err != nil {
			continue
		}
		if !n.Strong {
			return conn, nil
		}
		if _, err = conn.Do(ctx, "KATA", "CONSISTENCY", "strong"); err == nil {
			return conn, nil
		}
		_ = conn.Close()
	}
	return nil, err
}
