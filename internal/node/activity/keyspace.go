package activity

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/census"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

const (
	// Counts that nobody has explicitly asked for get a small share of one core. Each record that they read, and each
	// request to a shard, delays the next one by about ten times its CPU time. They may be countBurst ahead.
	restPerRecord, restPerRequest, countBurst = 4 * time.Microsecond, time.Millisecond, 10 * time.Second
	// recentWait and currentWait are how long after the start of a count its callers settle for the previous one. INFO
	// must answer while a shard is down, and many clients send it when they connect. firstWait applies while there is
	// no previous count.
	recentWait, firstWait, currentWait = 250 * time.Millisecond, time.Second, 4 * time.Second
	// partsAtOnce bounds the requests of a batch, each of which holds a snapshot of the engine.
	partsAtOnce = 64
)

// Part is a database's slots in one shard.
type Part struct {
	DB    uint8
	Slots slot.Range
}

// Parts divides a database by shard. If onlyLed is set, it leaves out the shards that other nodes lead.
func Parts(t *router.Topology, db uint8, onlyLed bool) (parts []Part) {
	slots := slot.All
	if db != 0 {
		slots = slot.Range{First: slot.In(db, nil), Last: slot.In(db, nil)}
	}
	for first := slots.First; first <= slots.Last; {
		shard, leader := t.ShardAt(first)
		last := min(shard.Slots.Last, slots.Last)
		if !onlyLed || leader == t.Self {
			parts = append(parts, Part{db, slot.Range{First: first, Last: last}})
		}
		first = last + 1
	}
	return parts
}

func allParts(t *router.Topology) (parts []Part) {
	for db := range uint8(slot.Single + 1) {
		parts = append(parts, Parts(t, db, false)...)
	}
	return parts
}

// Count is the number of keys in each database, as clients number them.
type Count struct {
	Databases [slot.Single]census.Totals

	big     []bigKey // the biggest first
	started time.Duration
	known   bool
}

type bigKey struct {
	census.BigKey
	db    uint8
	shard katakv.ShardID
}

// Keyspace counts the keys of some parts. Concurrent callers share a count.
type Keyspace struct {
	hub   *Hub
	parts func(*router.Topology) []Part

	mu        sync.Mutex
	latest    Count
	running   *runningCount // nil: none
	restUntil time.Duration

	// results has each part's last result, which stands in while its shard is down. It belongs to the running count.
	results map[Part]census.Result
}

type runningCount struct {
	started time.Duration
	done    chan struct{}
}

// NewKeyspace returns a keyspace. parts is called for each count, with a topology that has a map.
func (h *Hub) NewKeyspace(parts func(*router.Topology) []Part) *Keyspace {
	return &Keyspace{hub: h, parts: parts}
}

// Current returns a count that has started after the call, or the previous one if counting takes over currentWait.
func (k *Keyspace) Current(ctx context.Context) Count { return k.get(ctx, true, currentWait) }

// Recent is like Current, but waits less, and returns the previous count while counting has used up its CPU budget.
func (k *Keyspace) Recent(ctx context.Context) Count { return k.get(ctx, false, recentWait) }

func (k *Keyspace) get(ctx context.Context, force bool, wait time.Duration) Count {
	for asked := clock.Monotonic(); ; {
		latest, running := k.start(asked, force)
		if running == nil {
			return latest
		}
		if !latest.known {
			wait = max(wait, firstWait)
		}
		select {
		case <-running.done:
		case <-clock.After(min(asked, running.started) + wait - clock.Monotonic()):
			return latest
		case <-ctx.Done():
			return latest
		}
	}
}

// start returns the latest count, and the one to wait for if that is too old.
func (k *Keyspace) start(asked time.Duration, force bool) (Count, *runningCount) {
	k.mu.Lock()
	defer k.mu.Unlock()
	t, now := k.hub.cfg.Shards.Topology(), clock.Monotonic()
	if t.Map == nil || k.latest.started >= asked || !force && now+countBurst < k.restUntil {
		return k.latest, nil
	}
	if k.running == nil {
		r := &runningCount{started: now, done: make(chan struct{})}
		if k.hub.cfg.Go(func(ctx context.Context) { k.run(ctx, t, r, force) }) {
			k.running = r
		}
	}
	return k.latest, k.running
}

func (k *Keyspace) run(ctx context.Context, t *router.Topology, r *runningCount, forced bool) {
	rest := k.askShards(ctx, t)
	count := Count{started: r.started, known: true}
	for part, result := range k.results {
		db := part.DB % slot.Single
		count.Databases[db].Add(result.Totals)
		shard, _ := t.ShardAt(part.Slots.First)
		for _, big := range result.Big {
			count.big = append(count.big, bigKey{big, db, shard.ID})
		}
	}
	slices.SortFunc(count.big, func(a, b bigKey) int {
		return cmp.Or(cmp.Compare(b.Weight(), a.Weight()), cmp.Compare(a.Name, b.Name), cmp.Compare(a.db, b.db))
	})
	k.mu.Lock()
	defer k.mu.Unlock()
	if !forced && k.latest.known { // the first count reads everything, and makes the next ones cheap
		k.restUntil = max(k.restUntil, r.started) + rest
	}
	k.latest, k.running = count, nil
	close(r.done)
}

// askShards renews k.results, and returns how long to rest afterwards.
func (k *Keyspace) askShards(ctx context.Context, t *router.Topology) (rest time.Duration) {
	operation := keyspace.KeyCountsRange
	if t.Map.FeatureLevel < feature.KeyCounts {
		operation = keyspace.CountRange
	}
	results := make(map[Part]census.Result)
	for parts := k.parts(t); len(parts) > 0; {
		calls := make([]router.Call, min(len(parts), partsAtOnce))
		for i := range calls {
			calls[i].Operation = operation(parts[i].Slots)
			calls[i].Operation.DB = parts[i].DB
		}
		k.hub.cfg.Shards.Run(ctx, router.Batch{Mode: router.Forward, Calls: calls})
		for i, part := range parts[:len(calls)] {
			result, next, err := keyspace.DecodeKeyCounts(&calls[i].Reply)
			rest += restPerRequest + time.Duration(result.Read)*restPerRecord
			if err != nil || next <= int(part.Slots.First) {
				result = k.results[part]
			} else if next <= int(part.Slots.Last) { // the shard was split
				parts = append(parts, Part{part.DB, slot.Range{First: katakv.Slot(next), Last: part.Slots.Last}})
				part.Slots.Last = katakv.Slot(next - 1)
			}
			results[part] = result
		}
		parts = parts[len(calls):]
	}
	k.results = results
	return rest
}
