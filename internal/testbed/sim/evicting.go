package sim

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// evicting are clients of a database with a limit, which nobody else uses. Each has keys of its own, to which it writes
// higher and higher numbers. It must never read an older number than the last one that was acknowledged, nor any once
// the key was seen evicted. At the end the database must be within its limit, and its leader must know its exact size.
type evicting struct {
	load
	eviction placement.Eviction
	sizes    map[reporter][]kv.DatabaseSize // by the last report of each
}

// reporter is a replica that has reported sizes. One that was cut off may report after the next leader has.
type reporter struct {
	node  katakv.NodeID
	shard katakv.ShardID
}

const (
	// firstCacheClient is the first client number of these clients. Others use other ranges.
	firstCacheClient = 1 << 29
	evictingShare    = 0.2
	cacheClients     = 4
	cacheKeys        = 8 // of each client
	// cacheDatabase belongs to these clients alone.
	cacheDatabase = 7
	// largestCached is the size of the largest values: all keys together have twice as much as the limit allows.
	largestCached = 128 << 10
	// evictedTime is how long the database may exceed its limit once nobody writes.
	evictedTime = 10 * time.Second
)

// newEvicting starts the clients in a share of the plans.
func newEvicting(c *Cluster) *evicting {
	rng := newRand(c.opts.Seed, "evicting")
	l := &evicting{load: load{cluster: c}, sizes: map[reporter][]kv.DatabaseSize{}}
	l.eviction = pick(rng, placement.NoEviction, placement.AllKeysLRU, placement.AllKeysLFU, placement.AllKeysRandom,
		placement.VolatileLRU, placement.VolatileTTL)
	if !c.runsLoad("evicting", rng, evictingShare) {
		return l
	}
	c.evicting = l
	l.limit(rng)
	for i := range cacheClients {
		client := &cacheClient{loadClient: newLoadClient(&l.load, firstCacheClient+i, cacheDatabase)}
		client.keys = make([]cachedKey, cacheKeys)
		client.repeat(client.act)
	}
	return l
}

// limit asks for the limit until the cluster map has it.
func (l *evicting) limit(rng *rand.Rand) {
	c := l.cluster
	c.after(between(rng, 0, 2*time.Second), kindClient, firstCacheClient, func() {
		limit := c.newest().Settings.Limits[cacheDatabase]
		n := c.anyNode(rng)
		switch {
		case n == nil:
		case limit.Eviction != l.eviction:
			l.propose(n, placement.Change{
				SetEviction: &placement.SetEviction{Database: cacheDatabase, Eviction: l.eviction},
			})
		case limit.MaxBytes == 0:
			l.propose(n, placement.Change{
				SetMaxBytes: &placement.SetMaxBytes{Database: cacheDatabase, MaxBytes: placement.MinMaxBytes},
			})
		default:
			return
		}
		l.limit(rng)
	})
}

func (l *evicting) propose(n *Node, change placement.Change) {
	e := reactor.Propose(change)
	n.Execute(&e.Batch, func() {})
}

// cacheClient is one client.
type cacheClient struct {
	loadClient
	keys []cachedKey
}

// cachedKey is what a client knows of one of its keys.
type cachedKey struct {
	name int // another one once the outcome of a write is unknown, since it may still come
	last int // the last number written
	gone bool
}

func (c *cacheClient) act() {
	at := c.rng.IntN(len(c.keys))
	k := &c.keys[at]
	key := fmt.Appendf(nil, "cached:%d:%d:%d", c.number, at, k.name)
	if c.rng.IntN(3) > 0 {
		c.read(k, key)
		return
	}
	k.last++
	value := strconv.Itoa(k.last) + strings.Repeat(" ", c.rng.IntN(largestCached))
	c.send(maxPatience, command.New("set", key, []byte(value), []byte("ex"), []byte("86400")), func(a requestResult) {
		switch {
		case a.outcome != katakv.OutcomeApplied:
			*k = cachedKey{name: k.name + 1}
		case a.reply.Kind != command.ReplyError:
			k.gone = false
		case c.cluster.evicting.eviction != placement.NoEviction:
			c.cluster.fail(fmt.Errorf("a write of %s is refused although others may go: %w", key, a.reply.Err))
		default:
			k.last--
			c.remove(k, key)
			return
		}
		c.next()
	})
}

// remove deletes a key, to free capacity in the database.
func (c *cacheClient) remove(k *cachedKey, key []byte) {
	c.send(maxPatience, command.New("del", key), func(a requestResult) {
		if k.gone = true; a.outcome != katakv.OutcomeApplied {
			*k = cachedKey{name: k.name + 1}
		}
		c.next()
	})
}

func (c *cacheClient) read(k *cachedKey, key []byte) {
	c.send(maxPatience, command.New("get", key), func(a requestResult) {
		if a.outcome == katakv.OutcomeApplied {
			text, _, _ := strings.Cut(string(a.reply.Bulk), " ")
			switch {
			case a.reply.Kind == command.ReplyNil:
				k.gone = true
			case text != strconv.Itoa(k.last):
				c.cluster.fail(fmt.Errorf("%s is %q, and %d was written last", key, text, k.last))
			case k.gone:
				c.cluster.fail(fmt.Errorf("%s is back, though it was gone and nobody has written it", key))
			}
		}
		c.next()
	})
}

// recordSizes stores the database sizes that the leaders on a node report.
func (l *evicting) recordSizes(node katakv.NodeID, reports []replica.DatabaseSizes) {
	if l != nil {
		for _, r := range reports {
			l.sizes[reporter{node, r.Shard}] = r.Databases
		}
	}
}

// check waits until the database is within its limit, and compares what the leader counts with what is there.
func (l *evicting) check() error {
	c := l.cluster
	if c.evicting == nil || c.newest().Settings.Limits[cacheDatabase].MaxBytes == 0 {
		return nil
	}
	shard := katakv.ShardID(0)
	for _, s := range c.newest().Shards {
		if s.Slots != nil && s.Slots.Contains(slot.In(cacheDatabase, nil)) {
			shard = s.ID
		}
	}
	var problem error
	err := c.RunUntil(evictedTime, func() bool {
		problem = l.compare(shard)
		return problem == nil
	})
	if err != nil {
		return err
	}
	return problem
}

func (l *evicting) compare(shard katakv.ShardID) error {
	limits := l.cluster.newest().DatabaseLimits()
	for _, n := range l.cluster.nodes {
		leads := func(s core.Status) bool { return s.Shard == shard && s.Leads }
		if !n.up || !slices.ContainsFunc(n.core.Status(), leads) {
			continue
		}
		state, err := kv.Open(n.disk.engine, shard)
		if err != nil {
			return err
		}
		e := kv.NewEvaluator(n.disk.engine, state)
		e.Limits().Set(limits)
		measured, err := e.Limits().BeginMeasure(n.disk.engine.NewSnapshot).Run(func() bool { return true })
		if err != nil {
			return err
		}
		e.Limits().Measured(measured)
		want, _ := e.Limits().Sizes()
		if got := l.sizes[reporter{n.id, shard}]; !reflect.DeepEqual(got, want) {
			return fmt.Errorf("the leader of %v counts %v in databases with a limit, and there are %v",
				shard, got, want)
		}
		if l.eviction != placement.NoEviction && want[0].Bytes > placement.MinMaxBytes {
			return fmt.Errorf("database %d has %d bytes, more than its limit", cacheDatabase, want[0].Bytes)
		}
		return nil
	}
	return fmt.Errorf("%v has no leader", shard)
}
