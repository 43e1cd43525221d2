package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
)

// Client executes commands on a cluster: it chooses the node for each command, keeps connections open, and retries
// commands where that is safe. It may be used from any goroutine. Until it is closed, it checks the nodes and follows
// the cluster map in the background.
type Client struct {
	// Commands are the commands of the client, with the options of [Config.Options].
	Commands

	config   Config
	cluster  katakv.ClusterID
	ids      *requestIDs
	random   *lockedRand
	lifetime context.Context // of the work in the background; ends with the cause ErrClosed
	end      context.CancelCauseFunc
	nextNode atomic.Uint64 // position in the round-robin of anyNode
	// routes is nil while only plain ports are known. It is stored under mu.
	routes atomic.Pointer[routes]

	mu struct {
		sync.Mutex
		closed       bool
		nodes        map[string]*node
		refreshing   bool
		refreshBegan time.Time
		refreshDone  chan struct{} // closed and replaced whenever a refresh ends
	}
}

// Open connects to the cluster and returns a client, which the caller must close. It waits until a node answers, at
// most as long as ctx and config.CallTimeout allow; the error then lists what each address answered.
func Open(ctx context.Context, config Config) (*Client, error) {
	if err := config.check(); err != nil {
		return nil, fmt.Errorf("open client: %w", err)
	}
	config.Addresses = slices.Clone(config.Addresses)
	c := &Client{config: config, ids: newRequestIDs(), random: newLockedRand()}
	c.lifetime, c.end = context.WithCancelCause(context.Background())
	c.mu.nodes, c.mu.refreshDone = map[string]*node{}, make(chan struct{})
	c.Commands = Commands{client: c}.With(config.Options...)
	if err := c.open(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("open client: %w", err)
	}
	go c.monitor()
	return c, nil
}

// open bootstraps the client: it tries the configured addresses, with backoff between rounds, until a node returns the
// cluster's id and map. It gives up when the context ends, or as soon as every address has failed in a way that no
// retry can fix. The error joins the last failure of each address.
func (c *Client) open(ctx context.Context) error {
	ctx, cancel := c.withCallTimeout(ctx, 0)
	defer cancel()
	failures := map[string]error{}
	for pause := retryDelays.First; ; pause = retryDelays.Next(pause) {
		for answer := range c.askNodes(ctx) {
			if answer.err == nil {
				c.cluster = answer.cluster
				c.routes.Store(answer.routes)
				return nil
			}
			// The end of the context must not hide an earlier cause.
			if failures[answer.addr] == nil || ctx.Err() == nil {
				failures[answer.addr] = answer.err
			}
		}
		if len(failures) == len(c.config.Addresses) && allPermanent(failures) {
			return errors.Join(slices.Collect(maps.Values(failures))...) // retrying cannot help
		}
		if err := c.sleep(ctx, pause); err != nil {
			return errors.Join(append(slices.Collect(maps.Values(failures)), err)...)
		}
	}
}

// permanentRefusals begin the replies to clients that use the wrong port or wrong credentials.
var permanentRefusals = []string{"WRONGPASS", "NOAUTH", "NOPERM", "ERR this port speaks TLS only"}

// allPermanent reports whether every address failed because of the client's configuration: a port of another protocol,
// a TLS mismatch or wrong credentials. Retrying [Open] is useless then.
func allPermanent(failures map[string]error) bool {
	for _, err := range failures {
		if !isForeign(err) && !isUntrusted(err) && !replyBeginsWith(err, permanentRefusals) {
			return false
		}
	}
	return true
}

// Close closes all connections; pending calls fail with [ErrClosed]. It may be called more than once.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.closed {
		return
	}
	c.mu.closed = true
	c.end(ErrClosed)
	for _, n := range c.mu.nodes {
		n.close() // Client.mu is taken before node.mu
	}
}

// Cluster returns the id of the cluster.
func (c *Client) Cluster() katakv.ClusterID { return c.cluster }

// withCallTimeout limits ctx to [MaxCallTimeout], and to CallTimeout if it has no deadline. CallTimeout counts from the
// end of wait, the time for which a blocking command may wait for elements.
func (c *Client) withCallTimeout(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	limit := MaxCallTimeout
	if deadline, ok := ctx.Deadline(); !ok {
		limit = c.config.CallTimeout + wait
	} else if time.Until(deadline) <= MaxCallTimeout {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, limit)
}

// node returns the connection pool for an address, creating it on first use.
func (c *Client) node(addr string) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.mu.nodes[addr]
	if n == nil {
		n = newNode(c.lifetime, addr, &c.config, func() bool { return c.routes.Load() == nil })
		// A pool that is created after Close must not open connections, since nothing would close them.
		n.mu.closed = c.mu.closed
		c.mu.nodes[addr] = n
	}
	return n
}

// forgetNodes drops the connection pools of addresses that are neither in the new map nor configured, so that pools do
// not accumulate as nodes come and go. Requests in flight on those pools may finish.
func (c *Client) forgetNodes(fresh *routes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, n := range c.mu.nodes {
		if _, known := slices.BinarySearch(fresh.addrs, addr); !known && !slices.Contains(c.config.Addresses, addr) {
			delete(c.mu.nodes, addr)
			n.retire()
		}
	}
}

// activeAddrs returns the addresses to which commands are sent. With a cluster map those are only the map's: configured
// addresses may be other ports of the same nodes. The caller must not change the slice.
func (c *Client) activeAddrs() []string {
	if known := c.routes.Load(); known != nil {
		return known.addrs
	}
	return c.config.Addresses
}

// anyNode picks one of the healthiest nodes, round-robin, for a command that any node can execute.
func (c *Client) anyNode() *node {
	addrs := c.activeAddrs()
	start := int(c.nextNode.Add(1) % uint64(len(addrs)))
	return c.healthiest(len(addrs), start, func(i int) string { return addrs[i] })
}
