package client

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/katakv/katakv"
)

const (
	// maxMapSources is how many nodes of the map a refresh asks at most, and how many other configured addresses: more
	// than are likely to be down at a time.
	maxMapSources = 5

	// hedgeDelay is how long a request for the map waits for one node before it also asks the next. It is all that a
	// node that hangs can add to [Open] or to a refresh.
	hedgeDelay = 25 * time.Millisecond

	// minRefresh is the least time between two refreshes, so that a thousand calls that fail together cause one.
	minRefresh = 50 * time.Millisecond

	// monitorInterval is the longest pause of the monitor in a small cluster. A node is drained for at least two
	// seconds before it can be removed, so even an idle client learns its successors in time.
	monitorInterval = time.Second

	// monitorIntervalPerEntry is the pause for each slot range of the map, or each plain port, if that sum is longer.
	// It bounds the traffic of an idle client in a large cluster.
	monitorIntervalPerEntry = 20 * time.Millisecond
)

// monitor probes all nodes and refreshes the map periodically, until the client is closed. So calls need not fail for
// the client to learn that a node hangs, has recovered or has been replaced.
func (c *Client) monitor() {
	for {
		entries := len(c.config.Addresses)
		if known := c.routes.Load(); known != nil {
			entries = len(known.ranges)
		}
		err := c.sleep(c.lifetime, max(monitorInterval, time.Duration(entries)*monitorIntervalPerEntry))
		if err != nil {
			return
		}
		for _, addr := range c.activeAddrs() {
			c.node(addr).health.probe()
		}
		c.refresh()
	}
}

// refresh begins to fetch the cluster map and to replace the client's routes. The fetch runs in the background, so that
// it outlives the deadline of the call that needs it. If no node answers, the routes stay as they are.
//
// So that many calls that fail together do not flood the nodes, refresh begins nothing while a fetch is running or
// within minRefresh of the last one. Nor does it on plain ports. done is closed when the next fetch ends.
func (c *Client) refresh() (done <-chan struct{}, running bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isDue := c.routes.Load() != nil && time.Since(c.mu.refreshBegan) >= minRefresh
	if isDue && !c.mu.refreshing {
		c.mu.refreshing, c.mu.refreshBegan = true, time.Now()
		go c.replaceRoutes()
	}
	return c.mu.refreshDone, c.mu.refreshing
}

// awaitRefresh calls [Client.refresh], and waits for the fetch if one is running, at most until ctx ends.
func (c *Client) awaitRefresh(ctx context.Context) {
	done, running := c.refresh()
	if !running {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// replaceRoutes is the goroutine of a refresh.
func (c *Client) replaceRoutes() {
	fresh := c.fetchRoutes()
	c.mu.Lock()
	if fresh != nil {
		c.routes.Store(fresh)
	}
	close(c.mu.refreshDone)
	c.mu.refreshing, c.mu.refreshDone = false, make(chan struct{})
	c.mu.Unlock()
	if fresh != nil {
		c.forgetNodes(fresh)
	}
}

// fetchRoutes returns the first usable cluster map that a node sends, or nil. It skips a map with a lower epoch, which
// comes from a lagging node, and the map of another cluster, which may have taken over an address.
func (c *Client) fetchRoutes() *routes {
	for answer := range c.askNodes(c.lifetime) {
		isOfCluster := answer.err == nil && answer.routes != nil && answer.cluster == c.cluster
		if isOfCluster && answer.routes.epoch >= c.routes.Load().epoch {
			return answer.routes
		}
	}
	return nil
}

// mapAnswer is the result of [node.fetchClusterInfo] at one address.
type mapAnswer struct {
	clusterInfo
	addr string
	err  error
}

// askNodes requests the map from a few nodes, and yields their answers as they arrive. It asks the next node whenever
// the caller wants another answer, or hedgeDelay has passed without one. Requests that the caller no longer needs run
// to their end, which keeps their connections usable. All of them end with ctx.
func (c *Client) askNodes(ctx context.Context) iter.Seq[mapAnswer] {
	return func(yield func(mapAnswer) bool) {
		sources := c.mapSources()
		answers := make(chan mapAnswer, len(sources))
		for pending := 0; pending > 0 || len(sources) > 0; {
			var hedge <-chan time.Time
			if len(sources) > 0 {
				started := sources[0].startFetch(ctx, answers)
				sources = sources[1:]
				if !started {
					continue
				}
				pending++
				hedge = time.After(hedgeDelay)
			}
			select {
			case answer := <-answers:
				pending--
				if !yield(answer) {
					return
				}
			case <-hedge:
			}
		}
	}
}

// startFetch requests the map in the background, and sends the result to answers, which must have room for it. It
// returns false instead if the node has yet to answer an earlier request.
func (n *node) startFetch(ctx context.Context, answers chan<- mapAnswer) bool {
	wasFetching := n.fetching.Swap(true)
	if wasFetching {
		return false
	}
	go func() {
		info, err := n.fetchClusterInfo(ctx)
		n.fetching.Store(false)
		answers <- mapAnswer{info, n.addr, err}
	}()
	return true
}

// mapSources returns the nodes to fetch the cluster map from, the healthiest first. Configured addresses that are not
// in the map are always among them: a DNS name may lead to new nodes when all those of the map are gone.
func (c *Client) mapSources() []*node {
	var inMap []string
	if known := c.routes.Load(); known != nil {
		inMap = known.addrs
	}
	others := slices.DeleteFunc(slices.Clone(c.config.Addresses), func(addr string) bool {
		_, found := slices.BinarySearch(inMap, addr)
		return found
	})
	sources := append(c.sampleNodes(inMap), c.sampleNodes(others)...)
	sortByRank(sources)
	return sources
}

// sampleNodes returns the maxMapSources healthiest nodes among addrs. Equals are chosen at random, so that clients
// spread their requests.
func (c *Client) sampleNodes(addrs []string) []*node {
	nodes := make([]*node, len(addrs))
	for i, addr := range addrs {
		j := c.random.below(i + 1)
		nodes[i] = nodes[j]
		nodes[j] = c.node(addr)
	}
	sortByRank(nodes)
	return nodes[:min(len(nodes), maxMapSources)]
}

func sortByRank(nodes []*node) {
	slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(a.health.rank(), b.health.rank()) })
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
