package scriptsource

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/activity"
)

// In Redis, EVALSHA finds a script that any connection has sent with EVAL. Clients rely on that in pipelines and
// transactions, where they cannot retry after NOSCRIPT. EVAL writes to no shard, so a node asks the others for a script
// that it lacks.

const (
	// peerTimeout is how long a node waits for the others. It is below the read timeouts of common clients.
	peerTimeout = time.Second
	// maxSearchedPeers bounds the messages that one unknown hash causes. A larger cluster answers NOSCRIPT.
	maxSearchedPeers = 32
)

// Network lists the other nodes.
type Network interface {
	// Peers returns the other nodes, and those of them that seem to be down.
	Peers() (all, suspects []katakv.NodeID)
}

// peerQuery and peerResponse are the bodies of [activity.QueryScriptCache].
type (
	peerQuery struct {
		Kind activity.QueryKind
		// Flush empties the cache. Otherwise the query is for the script with Hash.
		Flush bool
		Hash  []byte
	}
	peerResponse struct{ Source []byte }
)

// Connect lets the cache use those of other nodes. Call it before the node receives messages.
func (c *Cache) Connect(hub *activity.Hub, network Network) {
	c.hub, c.network = hub, network
	activity.Handle(hub, activity.QueryScriptCache, c.answerPeer)
}

func (c *Cache) answerPeer(_ context.Context, q peerQuery) *peerResponse {
	if q.Flush {
		c.known.clear()
		return nil
	}
	return &peerResponse{Source: c.source(q.Hash)}
}

// peers returns the nodes that seem to be up, if they can be asked.
func (c *Cache) peers() []katakv.NodeID {
	if c.network == nil {
		return nil
	}
	all, suspects := c.network.Peers()
	return slices.DeleteFunc(all, func(id katakv.NodeID) bool { return slices.Contains(suspects, id) })
}

// FindOnPeers returns the script with a lowercase hash from the cache of another node, or nil.
func (c *Cache) FindOnPeers(ctx context.Context, hash []byte) []byte {
	peers := c.peers()
	if len(peers) > maxSearchedPeers {
		return nil
	}
	q := peerQuery{Kind: activity.QueryScriptCache, Hash: hash}
	for _, r := range activity.AskAll[peerResponse](ctx, c.hub, peers, q, peerTimeout) {
		if r != nil && r.Source != nil {
			return r.Source
		}
	}
	return nil
}

// FlushPeers empties the caches of the other nodes that answer in time, for SCRIPT FLUSH.
func (c *Cache) FlushPeers(ctx context.Context) {
	q := peerQuery{Kind: activity.QueryScriptCache, Flush: true}
	activity.AskAll[peerResponse](ctx, c.hub, c.peers(), q, peerTimeout)
}
