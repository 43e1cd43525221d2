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

// fetchClusterInfo asks the node for the id of its cluster and for the map.
func (n *node) fetchClusterInfo(ctx context.Context) (clusterInfo, error) {
	conn, err := n.take(ctx, mapTimeout, false, false)
	if err != nil {
		n.avoid()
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

// parseClusterInfo checks and decodes the replies of a node.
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

// refresh fetches the map, unless a newer one than known has been fetched already. Concurrent callers share one
// refresh. If no node answers, or the last refresh was less than gap ago, the routes stay as they are.
func (c *Client) refresh(ctx context.Context, known *routes, gap time.Duration) {
	if known == nil {
		return // without a map, nodes forward the commands
	}
	c.mu.Lock()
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

// recordEpoch records the epoch of a node's map.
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

// fetchRoutes asks one node after another for a map that is no older than the current one; nil if none has one.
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

// mapSources returns nodes to ask for the map, in random order; those that failed a moment ago come last.
func (c *Client) mapSources() []*node {
	var good, bad []*node
	for _, addr := range c.knownAddrs() {
		n := c.node(addr)
		if n.avoided() {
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

// recordLeader applies a MOVED redirect to the routes.
func (c *Client) recordLeader(slot katakv.Slot, addr string) {
	c.mu.Lock()
	known := c.routes.Load()
	if known != nil {
		known = known.withLeader(slot, addr)
		c.routes.Store(known)
	}
	crowded := len(c.mu.nodes) > len(c.config.Addresses)+katakv.MaxNodes
	c.mu.Unlock()
	if known != nil && crowded {
		c.forgetNodes(known)
	}
}
