package sim

import (
	"fmt"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// caching is a group of clients that keep what they read in caches of their own, as with CLIENT TRACKING, and raise the
// counters that they read.
type caching struct {
	load
	seen simcheck.Caches
	db   uint8
}

const (
	// firstCaching is the first client number of these clients. Others use other ranges.
	firstCaching   = 1 << 25
	cachingShare   = 0.4
	cachingClients = 5
	cachedCounters = 6
	// cachedKeys is how many keys a node tracks: sometimes too few.
	cachedKeys = 5
	// Each counter is used for cachedLife and raised for raisedLife only: a later change would hide that a cache has
	// missed one.
	cachedLife = 12 * time.Second
	raisedLife = 5 * time.Second
)

// newCaching starts the clients in a share of the plans.
func newCaching(c *Cluster) *caching {
	rng := newRand(c.opts.Seed, "caching")
	g := &caching{load: load{cluster: c}, db: pick(rng, uint8(0), 0, 2)}
	if !c.runsLoad("caching", rng, cachingShare) {
		return g
	}
	for i := range cachingClients {
		k := &cachingClient{loadClient: newLoadClient(&g.load, firstCaching+i, g.db), group: g}
		k.home = c.nodes[k.rng.IntN(len(c.nodes))]
		k.repeat(k.act)
	}
	return g
}

// cachingClient implements [tracking.Client]. It stays with one node.
type cachingClient struct {
	loadClient
	group *caching
	home  *Node
	life  int // of the node, to which the client is connected; zero: to none
	// cache has the counts that the client knows.
	cache map[string]int64
	// reading is set while the client waits for an answer. held are the messages that come meanwhile: they follow it.
	reading bool
	held    [][]string
	reads   int // so that late answers are ignored
}

// Invalidate implements [tracking.Client].
func (k *cachingClient) Invalidate(keys []string) {
	if k.reading {
		k.held = append(k.held, keys)
		return
	}
	if keys == nil {
		clear(k.cache)
	}
	for _, key := range keys {
		delete(k.cache, key)
	}
}

func (k *cachingClient) act() {
	now := k.cluster.queue.now
	key := fmt.Sprintf("cached %d %d", now/cachedLife, k.rng.IntN(cachedCounters))
	if now%cachedLife < raisedLife && k.rng.IntN(2) == 0 {
		k.raise(key)
		return
	}
	connected := k.connect()
	count, known := k.cache[key]
	switch {
	case known:
		k.use(key, count)
	case connected && !k.home.paused && !k.home.resuming:
		k.read(key)
		return
	}
	k.next()
}

func (k *cachingClient) raise(key string) {
	k.send(maxPatience, command.New("incr", []byte(key)), func(a requestResult) {
		if a.outcome == katakv.OutcomeApplied && a.reply.Kind == command.ReplyInt {
			k.group.seen.Acknowledged(key, a.reply.Int, a.end)
		}
		k.next()
	})
}

// connect connects the client to its node, unless it is connected. A broken connection empties the cache.
func (k *cachingClient) connect() bool {
	n := k.home
	if n.up && k.life == n.life {
		return true
	}
	k.cache, k.held, k.life = make(map[string]int64), nil, 0
	if !n.up || n.paused || n.resuming {
		return false
	}
	k.life = n.life
	n.cached.Add(k, nil)
	n.askForReports()
	return true
}

// use checks a count from the cache, unless the node could not tell the client of changes.
func (k *cachingClient) use(key string, count int64) {
	c, n := k.cluster, k.home
	late := 2*tracking.Silence + c.network.slowest // the node's clock may be slow
	heard := c.queue.now - late
	if n.paused || n.resuming || n.caughtUp > heard {
		return
	}
	c.fail(k.group.seen.Read(key, count, heard))
}

// read reads a key through the node, and keeps the count until it is invalidated.
func (k *cachingClient) read(key string) {
	c, n := k.cluster, k.home
	op := command.New("get", []byte(key))
	op.DB = k.group.db
	k.reads++
	this, began := k.reads, n.cached.Mark()
	k.reading = true
	ended := func() {
		k.reads++
		k.reading = false
		held := k.held
		k.held = nil
		for _, keys := range held {
			k.Invalidate(keys)
		}
		k.next()
	}
	c.after(maxPatience, kindClient, uint64(k.number), func() {
		if this == k.reads { // the client closes its connection
			if n.life == k.life {
				n.cached.Remove(k)
			}
			k.life = 0
			ended()
		}
	})
	b := &router.Batch{Calls: []router.Call{{Operation: op}}, Client: cachedRead{k, this}}
	if k.rng.IntN(2) == 0 { // the replica may be behind the reports
		b.Read.Level = katakv.LevelEventual
	}
	n.submit(k.number, b, func(calls []router.Call) {
		if this != k.reads {
			return
		}
		reply, served := &calls[0].Reply, calls[0].Served
		count, err := strconv.ParseInt(string(reply.Bulk), 10, 64)
		answered := reply.Kind == command.ReplyBulk && err == nil || reply.Kind == command.ReplyNil
		if answered {
			k.cache[key] = count
			n.cached.Track(k, served.Shard, key, tracking.Read{Began: began, Served: served.Index})
		}
		ended()
	})
}

// cachedRead is the client of one read, for the router.
type cachedRead struct {
	*cachingClient
	number int
}

// Gone implements [router.Client].
func (r cachedRead) Gone() bool { return r.reads != r.number }

// followCaches does what keeps the node's reports and those that it gets going.
func (n *Node) followCaches() {
	n.cached, n.written = tracking.New(cachedKeys), tracking.Reports{}
	n.every(tracking.Interval, kindTick, func() {
		if n.cached.Clients() > 0 {
			n.askForReports()
			n.cached.Tick(n.now())
		}
		if !n.written.Wanted() {
			return
		}
		reports, ends := n.written.Heartbeats(n.router.Leading(), n.now())
		if ends {
			n.tellCore(func(c *core.Core) { c.ReportWritten(false) })
		}
		n.sendReports(reports)
	})
}

func (n *Node) askForReports() {
	n.reportTo(n.id)
	for _, other := range n.savedMap.Others(n.id) {
		n.cluster.network.send(n.id, other, &wire.WrittenRequest{Now: true})
	}
}

func (n *Node) reportTo(node katakv.NodeID) {
	if n.written.Request(node, n.now()) {
		n.tellCore(func(c *core.Core) { c.ReportWritten(true) })
	}
}

// reportsMade sends the reports of a pass.
func (n *Node) reportsMade(reports []wire.Written) {
	n.written.Record(reports)
	n.sendReports(reports)
}

func (n *Node) sendReports(reports []wire.Written) {
	if len(reports) == 0 {
		return
	}
	for _, node := range n.written.Receivers() {
		if node != n.id {
			n.cluster.network.send(n.id, node, &wire.WrittenReports{Reports: reports})
			continue
		}
		n.takeReports(n.id, reports)
	}
}

func (n *Node) takeReports(from katakv.NodeID, reports []wire.Written) {
	n.cached.Report(from, reports, n.now())
}

// receiveWritten handles the messages about caches; false: the message is another one.
func (n *Node) receiveWritten(from katakv.NodeID, message wire.Message) bool {
	switch m := message.(type) {
	case *wire.WrittenRequest:
		n.reportTo(from)
	case *wire.WrittenReports:
		n.takeReports(from, m.Reports)
	default:
		return false
	}
	return true
}
