package activity

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/keycounts"
)

const (
	// Exact counts that no client has explicitly requested are throttled to a small share of one CPU. Each record that
	// they read, and each request to a shard, delays the next count by about ten times its CPU time. Counts may run
	// ahead of that budget by countBurst.
	costPerRecord, costPerRequest, countBurst = 4 * time.Microsecond, time.Millisecond, 10 * time.Second
	// recentWait and currentWait are how long after the start of a count its callers settle for the previous one. INFO
	// must answer while a shard is down, and many clients send it when they connect. firstWait applies while there is
	// no previous count. currentWait covers a first count of ten million keys; a shard that is down fails sooner.
	recentWait, firstWait, currentWait = 250 * time.Millisecond, time.Second, 30 * time.Second
	// busyWait replaces recentWait while all shards have a leader. Even a brief request can take a second after a bulk
	// load, because its snapshot must sort the memtables.
	busyWait = 5 * time.Second
	// rangesPerBatch bounds the requests of a batch, each of which holds a snapshot of the engine.
	rangesPerBatch = 64
)

// ShardRange is a database's slots in one shard.
type ShardRange struct {
	DB    uint8
	Slots slot.Range
}

// ShardRanges returns the slots of a database, divided into one range for each shard. Internal database 0 is sharded
// over all slots, and every other database has a single slot. If onlyLed is set, it leaves out the shards that other
// nodes lead.
func ShardRanges(t *router.Topology, db uint8, onlyLed bool) (ranges []ShardRange) {
	slots := slot.All
	if db != 0 {
		slots = slot.Range{First: slot.In(db, nil), Last: slot.In(db, nil)}
	}
	for first := slots.First; first <= slots.Last; {
		shard, leader := t.ShardAt(first)
		last := min(shard.Slots.Last, slots.Last)
		if !onlyLed || leader == t.Self {
			ranges = append(ranges, ShardRange{db, slot.Range{First: first, Last: last}})
		}
		first = last + 1
	}
	return ranges
}

func allShardRanges(t *router.Topology) (ranges []ShardRange) {
	for db := range uint8(slot.Single + 1) {
		ranges = append(ranges, ShardRanges(t, db, false)...)
	}
	return ranges
}

// Count is the number of keys in each database, as clients number them.
type Count struct {
	Databases [slot.Single]keycounts.Totals

	big     []bigKey // the biggest first
	started time.Duration
	known   bool
	// estimated is set if some shard had too much to count for a brief request.
	estimated bool
}

type bigKey struct {
	keycounts.BigKey
	db    uint8
	shard katakv.ShardID
}

// Keyspace counts the keys of some shard ranges. Concurrent callers share a count.
type Keyspace struct {
	hub    *Hub
	ranges func(*router.Topology) []ShardRange
	// ledOnly is set if ranges has only the shards that this node leads.
	ledOnly bool
	// private marks the keyspace of one call of [Keyspace.Provisional]. It has provisional, until a shard fails.
	private     bool
	provisional *router.Provisional
	// awaiting counts the callers of [Keyspace.Current].
	awaiting atomic.Int32

	mu sync.Mutex
	// exact has the counts that read whatever they must, and brief those that return an estimate instead. brief.latest
	// is the latest count of either kind.
	exact, brief   counter
	throttledUntil time.Duration
	// results has each range's last result, which stands in while its shard is down. The map is never changed.
	results map[ShardRange]keycounts.Result
}

// counter is the state of one kind of count.
type counter struct {
	latest  Count
	running *runningCount // nil: none
}

type runningCount struct {
	started time.Duration
	done    chan struct{}
}

// NewKeyspace returns a keyspace. ranges is called for each count, with a topology that has a map. ledOnly says
// that it leaves out the shards that other nodes lead.
func (h *Hub) NewKeyspace(ranges func(*router.Topology) []ShardRange, ledOnly bool) *Keyspace {
	return &Keyspace{hub: h, ranges: ranges, ledOnly: ledOnly}
}

// Current returns an exact count that has started after the call. If that takes over currentWait, it returns Recent.
func (k *Keyspace) Current(ctx context.Context) Count {
	k.awaiting.Add(1) // first, so that each count which starts after asked sees it
	defer k.awaiting.Add(-1)
	asked := clock.Monotonic()
	count := k.get(ctx, &k.exact, asked, true, currentWait)
	if count.started < asked {
		return k.Recent(ctx)
	}
	return count
}

// Recent returns a count without waiting for shards to read many keys. It is exact if few keys were written since the
// last count. Otherwise it is an estimate, and an exact count starts in the background.
// If a shard is down, it returns the previous count.
func (k *Keyspace) Recent(ctx context.Context) Count {
	asked := clock.Monotonic()
	for wait := recentWait; ; wait += recentWait {
		count := k.get(ctx, &k.brief, asked, true, wait)
		done := count.started >= asked || wait >= busyWait || ctx.Err() != nil
		if done || !k.hub.cfg.HasLeaders() {
			return count
		}
	}
}

// CountSoon starts an exact count in the background, unless one is running or counting has used up its CPU budget.
func (k *Keyspace) CountSoon() { k.start(&k.exact, clock.Monotonic(), false) }

// Provisional returns a count that includes a pipeline's unconfirmed writes, and that no other caller shares. ok is
// false if that fails, is not exact, or takes longer than Recent would wait.
func (k *Keyspace) Provisional(ctx context.Context, p *router.Provisional) (count Count, ok bool) {
	// The count gets a copy of p, because it may outlast this call.
	own := &Keyspace{hub: k.hub, ranges: k.ranges, private: true, provisional: new(*p)}
	own.brief.latest.known = true
	if count = own.Recent(ctx); count.started == 0 || own.provisional == nil || count.estimated {
		return Count{}, false
	}
	*p = *own.provisional
	return count, true
}

// get returns the databases' key counts, from a count that has started after the time asked if possible. It falls back
// to the previous count when wait has passed or ctx ends, so that INFO answers even while a shard is down. force
// ignores the CPU budget for counting.
func (k *Keyspace) get(ctx context.Context, c *counter, asked time.Duration, force bool, wait time.Duration) Count {
	// A count that was already running may miss the caller's writes. The next iteration then starts a new one.
	for {
		latest, running := k.start(c, asked, force)
		if running == nil {
			return latest
		}
		if !latest.known {
			wait = max(wait, firstWait)
		}
		select {
		case <-running.done:
		// The wait counts from the start of an older count, so that callers do not each wait for one that is stuck.
		case <-clock.After(min(asked, running.started) + wait - clock.Monotonic()):
			return latest
		case <-ctx.Done():
			return latest
		}
	}
}

// start returns the latest key count, and the running count to wait for if the latest one began before the time asked.
// It starts a count unless one is running, so concurrent callers share it. It returns no count to wait for while the
// node has no cluster, or while counting is throttled and force is not set.
func (k *Keyspace) start(c *counter, asked time.Duration, force bool) (Count, *runningCount) {
	k.mu.Lock()
	defer k.mu.Unlock()
	t, now := k.hub.cfg.Shards.Topology(), clock.Monotonic()
	throttled := !force && now+countBurst < k.throttledUntil
	if t.Map == nil || c.latest.started >= asked || throttled {
		return c.latest, nil
	}
	if c.running == nil {
		r := &runningCount{started: now, done: make(chan struct{})}
		previous := k.results
		if k.hub.cfg.Go(func(ctx context.Context) { k.run(ctx, t, c, r, previous, force) }) {
			c.running = r
		}
	}
	return c.latest, c.running
}

// run performs one count in the background: it queries the shards, sums their key counts by database, ranks their
// biggest keys, and publishes the result to the waiting callers. Unless the count was forced or is the first, its cost
// is charged to k.throttledUntil, which throttles later counts.
func (k *Keyspace) run(
	ctx context.Context, t *router.Topology, c *counter, r *runningCount,
	previous map[ShardRange]keycounts.Result, forced bool,
) {
	var results map[ShardRange]keycounts.Result
	var rest time.Duration
	brief := c == &k.brief
	if brief {
		results, rest, _ = k.askShards(ctx, t, nil, keyspace.EstimateRange, previous)
	} else {
		results, rest = k.countExactly(ctx, t, previous)
	}
	count := Count{started: r.started, known: true}
	for shardRange, result := range results {
		count.estimated = count.estimated || result.Estimated
		db := shardRange.DB % slot.Single
		count.Databases[db].Add(result.Totals)
		shard, _ := t.ShardAt(shardRange.Slots.First)
		for _, big := range result.Big {
			count.big = append(count.big, bigKey{big, db, shard.ID})
		}
	}
	slices.SortFunc(count.big, func(a, b bigKey) int {
		return cmp.Or(cmp.Compare(b.Weight(), a.Weight()), cmp.Compare(a.Name, b.Name), cmp.Compare(a.db, b.db))
	})
	if brief && count.estimated && !k.private {
		k.CountSoon()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !forced && c.latest.known { // the first count reads everything, and makes the next ones cheap
		k.throttledUntil = max(k.throttledUntil, r.started) + rest
	}
	if !brief {
		k.exact.latest = count
	}
	if count.started >= k.brief.latest.started { // a slow count must not replace a later one
		k.brief.latest, k.results = count, results
	}
	c.running = nil
	close(r.done)
}

// countExactly is askShards on one snapshot. While a shard is down there is none, and the others are counted singly.
// A count in the background takes none either: it only refreshes the shards' caches, and must not pause writes.
func (k *Keyspace) countExactly(
	ctx context.Context, t *router.Topology, previous map[ShardRange]keycounts.Result,
) (results map[ShardRange]keycounts.Result, rest time.Duration) {
	count := func(s *pinning.Snapshot) (lost *katakv.Error) {
		results, rest, lost = k.askShards(ctx, s.Topology(t), s, keyspace.KeyCountsRange, previous)
		return lost
	}
	scope := pinning.Scope{LedOnly: k.ledOnly}
	for _, r := range k.ranges(t) {
		scope.Counted |= 1 << r.DB
	}
	wantsSnapshot := k.awaiting.Load() > 0 && k.hub.cfg.HasLeaders()
	isCounted := wantsSnapshot && k.hub.cfg.Pins.Read(ctx, scope, count) == nil
	if !isCounted {
		_ = count(nil) // only a snapshot can be lost
	}
	return results, rest
}

// askShards fetches the key counts of all ranges from their shards, rangesPerBatch at a time. A range whose shard fails
// keeps its previous result. It also returns the delay by which this work should throttle the next count, and an error
// if the snapshot, which may be nil, is lost.
func (k *Keyspace) askShards(
	ctx context.Context, t *router.Topology, snapshot *pinning.Snapshot, operation func(slot.Range) command.Operation,
	previous map[ShardRange]keycounts.Result,
) (results map[ShardRange]keycounts.Result, rest time.Duration, lost *katakv.Error) {
	results = make(map[ShardRange]keycounts.Result)
	for ranges := k.ranges(t); len(ranges) > 0; {
		calls := make([]router.Call, min(len(ranges), rangesPerBatch))
		for i := range calls {
			op := operation(ranges[i].Slots)
			op.DB = ranges[i].DB
			calls[i].Operation = snapshot.Reading(op)
		}
		k.hub.cfg.Shards.Run(ctx, router.Batch{Mode: router.Forward, Calls: calls, Provisional: k.provisional})
		for i, r := range ranges[:len(calls)] {
			if internode.IsPinLost(calls[i].Reply.Err) {
				return nil, rest, internode.ErrPinLost
			}
			result, next, err := keyspace.DecodeKeyCounts(&calls[i].Reply)
			rest += costPerRequest + time.Duration(result.Read)*costPerRecord
			if err != nil || next <= int(r.Slots.First) {
				result, k.provisional = previous[r], nil
			} else if next <= int(r.Slots.Last) { // the shard was split
				// The reply covers only the slots before next. The others are queried in a later batch.
				ranges = append(ranges, ShardRange{r.DB, slot.Range{First: katakv.Slot(next), Last: r.Slots.Last}})
				r.Slots.Last = katakv.Slot(next - 1)
			}
			results[r] = result
		}
		ranges = ranges[len(calls):]
	}
	return results, rest, nil
}
