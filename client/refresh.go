package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
)

const (
	// mapTimeout bounds how long one node may take to return the map.
	mapTimeout = time.Second

	// maxMapSources is how many nodes a refresh asks for the map at most: more than are likely to be down at a time.
	maxMapSources = 5

	// minRefresh is the least time between two refreshes, so that a thousand calls that fail together cause one.
	minRefresh = 50 * time.Millisecond

	// minOutdatedRefresh is the least time between refreshes that have no other reason than a newer epoch.
	minOutdatedRefresh = time.Second
)

// clusterInfo is what a node reports about its cluster.
type clusterInfo struct {
	cluster katakv.ClusterID
	routes  *routes // nil on a plain port
}

// fetchClusterInfo fetches the cluster's id and map from the node, in one pipelined round trip. KATA SESSION returns a
// token that contains the id, CLUSTER INFO has the map's epoch, and CLUSTER SLOTS the slot ranges. A plain port rejects
// CLUSTER SLOTS; the result then has no routes.
func (n *node) fetchClusterInfo(ctx context.Context) (clusterInfo, error) {
	// These reads are safe to repeat and do not block, so any pooled connection will do.
	conn, err := n.take(ctx, mapTimeout, false, false)
	if err != nil {
		n.markFailed()
		return clusterInfo{}, err
	}
	defer n.put(conn, false)
	for _, words := range [][]any{{"KATA", "SESSION"}, {"CLUSTER", "INFO"}, {"CLUSTER", "SLOTS"}} {
		if err := conn.Send(words...); err != nil {
			return clusterInfo{}, err
		}
	}
	if err := conn.Flush(ctx); err != nil {
		return clusterInfo{}, err
	}
	// Receive all replies even after an error, so that the connection can be reused.
	token, err1 := conn.Receive(ctx)
	info, err2 := conn.Receive(ctx)
	slots, err3 := conn.Receive(ctx)
	plain := isPlain(err3)
	if plain {
		err2, err3 = nil, nil // a plain port may refuse both
	}
	if err := cmp.Or(err1, err2, err3); err != nil { // a broken connection returns the same error each time
		return clusterInfo{}, fmt.Errorf("ask %s for the map: %w", n.addr, err)
	}
	return n.parseClusterInfo(token, info, slots, plain)
}

// isPlain recognises the reply of a plain port to CLUSTER SLOTS, which is worded as in Redis.
func isPlain(err error) bool {
	var reply *ReplyError
	return errors.As(err, &reply) && strings.Contains(reply.Text, "cluster support disabled")
}

// parseClusterInfo decodes the replies to KATA SESSION (token), CLUSTER INFO (info) and CLUSTER SLOTS (slots) into the
// cluster's id and the routing table. For a plain port it returns only the id, since such a port routes commands
// itself.
func (n *node) parseClusterInfo(token, info, slots Value, plain bool) (clusterInfo, error) {
	cluster, err := session.ClusterOf(token.Bytes)
	if err != nil {
		return clusterInfo{}, fmt.Errorf("the answer of %s to KATA SESSION: %w", n.addr, err)
	}
	if plain {
		return clusterInfo{cluster: cluster}, nil
	}
	ranges, failure := newSlotRanges(slots, n.addr)
	if failure != nil {
		return clusterInfo{}, fmt.Errorf("the cluster's slots from %s: %w", n.addr, failure)
	}
	epoch, failure := epochIn(info.Text())
	if failure != nil {
		return clusterInfo{}, fmt.Errorf("the answer of %s to CLUSTER INFO: %w", n.addr, failure)
	}
	return clusterInfo{cluster: cluster, routes: newRoutes(epoch, ranges)}, nil
}

// epochIn returns the map's epoch from a reply to CLUSTER INFO.
func epochIn(info string) (katakv.Epoch, error) {
	const name = "cluster_current_epoch:"
	for line := range strings.Lines(info) {
		if digits, ok := strings.CutPrefix(line, name); ok {
			n, err := strconv.ParseUint(strings.TrimSpace(digits), 10, 64)
			return katakv.Epoch(n), err
		}
	}
	return 0, errors.New("the reply has no epoch")
}

// refresh fetches the cluster map and replaces the client's routes. known are the routes that the caller found
// outdated; if another map has been fetched since, there is nothing to do. Concurrent callers share one fetch, so that
// many calls that fail together do not flood the nodes. If no node answers, or the last refresh began less than gap
// ago, the routes stay as they are.
func (c *Client) refresh(ctx context.Context, known *routes, gap time.Duration) {
	if known == nil {
		return // without a map, nodes forward the commands
	}
	c.mu.Lock()
	// Compare the fetch counts, not the pointers: a redirect also replaces the routes, but corrects only one leader.
	if c.routes.Load().fetched != known.fetched || time.Since(c.mu.refreshed) < gap {
		c.mu.Unlock()
		return
	}
	if running := c.mu.refreshing; running != nil {
		c.mu.Unlock()
		select {
		case <-running:
		case <-ctx.Done():
		}
		return
	}
	done := make(chan struct{})
	c.mu.refreshing, c.mu.refreshed = done, time.Now()
	c.mu.Unlock()

	fresh := c.fetchRoutes(ctx)

	c.mu.Lock()
	c.mu.refreshing = nil
	if fresh != nil {
		fresh.fetched = c.routes.Load().fetched + 1
		c.routes.Store(fresh)
	}
	c.mu.Unlock()
	close(done)
	if fresh != nil {
		c.forgetNodes(fresh)
	}
}

// recordEpoch raises newestEpoch to the epoch of the cluster map that a node has reported, if that is higher. A later
// call then refreshes the routes.
func (c *Client) recordEpoch(epoch katakv.Epoch) {
	for newest := c.newestEpoch.Load(); uint64(epoch) > newest; newest = c.newestEpoch.Load() {
		c.newestEpoch.CompareAndSwap(newest, uint64(epoch))
	}
}

// refreshIfOutdated fetches the map if a node has replied with a newer epoch.
func (c *Client) refreshIfOutdated(ctx context.Context) {
	if known := c.routes.Load(); known != nil && uint64(known.epoch) < c.newestEpoch.Load() {
		c.refresh(ctx, known, minOutdatedRefresh)
	}
}

// fetchRoutes tries a few nodes in turn, and returns the first usable cluster map, or nil. It skips a map with a lower
// epoch, which comes from a lagging node, and the map of another cluster, which may have taken over an address.
func (c *Client) fetchRoutes(ctx context.Context) *routes {
	for _, n := range c.mapSources() {
		info, err := n.fetchClusterInfo(ctx)
		if ctx.Err() != nil {
			return nil
		}
		known := c.routes.Load()
		if err == nil && info.routes != nil && info.cluster == c.cluster && info.routes.epoch >= known.epoch {
			return info.routes
		}
	}
	return nil
}

// mapSources returns up to maxMapSources nodes to fetch the cluster map from. The order is random, so that clients
// spread their requests. Nodes that failed recently come last.
func (c *Client) mapSources() []*node {
	var good, bad []*node
	for _, addr := range c.knownAddrs() {
		n := c.node(addr)
		if n.failedRecently() {
			bad = append(bad, n)
		} else {
			good = append(good, n)
		}
	}
	for _, list := range [][]*node{good, bad} {
		for i := len(list) - 1; i > 0; i-- {
			j := c.random.below(i + 1)
			list[i], list[j] = list[j], list[i]
		}
	}
	all := append(good, bad...)
	return all[:min(len(all), maxMapSources)]
}

// recordLeader applies a MOVED redirect to the routes, so that later calls go straight to the new leader at addr.
func (c *Client) recordLeader(slot katakv.Slot, addr string) {
	c.mu.Lock()
	known := c.routes.Load()
	if known != nil {
		known = known.withLeader(slot, addr)
		c.routes.Store(known)
	}
	// Redirects can add connection pools without any refresh. Prune them once there are more than a cluster can have
	// nodes.
	crowded := len(c.mu.nodes) > len(c.config.Addresses)+katakv.MaxNodes
	c.mu.Unlock()
	if known != nil && crowded {
		c.forgetNodes(known)
	}
}
