package activity

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// shardState is how a countedShard answers.
type shardState struct {
	keys int64
	// estimates is set if the shard has too much to read for a brief request.
	estimates bool
	// delay is the time that a brief request takes, and countDelay that of an exact count.
	delay, countDelay time.Duration
	down              bool
}

// countedShard is the only shard of a cluster.
type countedShard struct {
	topology *router.Topology
	mu       sync.Mutex
	state    shardState
}

func (s *countedShard) Topology() *router.Topology { return s.topology }

// set changes the shard, and advances the bubble's clock, so that earlier counts are older than the change.
func (s *countedShard) set(state shardState) {
	s.mu.Lock()
	s.state = state
	s.mu.Unlock()
	time.Sleep(time.Microsecond) // virtual time
}

func (s *countedShard) get() shardState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *countedShard) Run(ctx context.Context, batch router.Batch) {
	state, call := s.get(), &batch.Calls[0]
	delay, read := state.countDelay, int64(0)
	if call.Operation.Spec.Name == "estimatekeys" {
		delay = state.delay
		if state.estimates {
			read = ^read
		}
	}
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
	call.Reply = command.Reply{Kind: command.ReplyArray}
	for _, n := range []int64{int64(slot.All.Last) + 1, state.keys, 0, int64(math.Float64bits(0)), read} {
		call.Reply.Array = append(call.Reply.Array, command.IntReply(n))
	}
}

// withKeyspace runs a test in a bubble, with the keyspace of database 0.
func withKeyspace(t *testing.T, test func(*testing.T, *countedShard, *Keyspace)) {
	m := &placement.Map{FeatureLevel: katakv.MaxFeatureLevel, Shards: []placement.Shard{{ID: 1, Slots: new(slot.All)}}}
	synctest.Test(t, func(t *testing.T) {
		s := &countedShard{topology: router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 })}
		// The bubble's clock starts before that of the process, and a count that has started at zero is none.
		time.Sleep(100 * 365 * 24 * time.Hour)
		h := New(Config{
			Shards: s, HasLeaders: func() bool { return !s.get().down },
			Go: func(f func(context.Context)) bool {
				go f(t.Context())
				return true
			},
		})
		test(t, s, h.NewKeyspace(func(t *router.Topology) []ShardRange { return ShardRanges(t, 0, false) }, false))
	})
}

func wantRecent(t *testing.T, k *Keyspace, keys int64) {
	t.Helper()
	got := k.Recent(t.Context()).Databases[0].Keys
	if got != keys {
		t.Fatalf("got %d keys, want %d", got, keys)
	}
}

// Plain INFO starts counts in the background. Monitoring sends it all the time, and a snapshot can pause writes.
func TestOnlyAwaitedCountsTakeSnapshots(t *testing.T) {
	withKeyspace(t, func(t *testing.T, _ *countedShard, k *Keyspace) {
		var wanted atomic.Bool
		k.hub.cfg.Pins = pinning.New(t.Context(), pinning.Config{Topology: func() *router.Topology {
			wanted.Store(true)
			return k.hub.cfg.Shards.Topology()
		}})
		k.CountSoon()
		synctest.Wait()
		if wanted.Load() {
			t.Error("a count in the background has asked for a snapshot")
		}
		time.Sleep(time.Second) // virtual time
		k.Current(t.Context())
		if !wanted.Load() {
			t.Error("an awaited count has not asked for a snapshot")
		}
	})
}

// After a bulk load, a shard's first snapshot must sort the memtables.
func TestRecentWaitsForABusyShard(t *testing.T) {
	withKeyspace(t, func(t *testing.T, s *countedShard, k *Keyspace) {
		for _, keys := range []int64{0, 1_000_000, 0} {
			s.set(shardState{keys: keys, estimates: keys > 0, delay: 2 * time.Second, countDelay: time.Hour})
			wantRecent(t, k, keys)
		}
	})
}

func TestRecentForgetsFlushedKeys(t *testing.T) {
	withKeyspace(t, func(t *testing.T, s *countedShard, k *Keyspace) {
		s.set(shardState{keys: 1_000_000})
		wantRecent(t, k, 1_000_000)
		s.set(shardState{keys: 5000, estimates: true, countDelay: time.Hour})
		wantRecent(t, k, 5000)
	})
}

func TestRecentIsCurrentHoweverOftenItIsCalled(t *testing.T) {
	withKeyspace(t, func(t *testing.T, s *countedShard, k *Keyspace) {
		for i := range int64(2 * countBurst / costPerRequest) {
			s.set(shardState{keys: i % 2})
			wantRecent(t, k, i%2)
		}
	})
}

func TestRecentReturnsTheLatestCountOfAShardThatDoesNotAnswer(t *testing.T) {
	for down, wait := range map[bool]time.Duration{true: recentWait, false: busyWait} {
		withKeyspace(t, func(t *testing.T, s *countedShard, k *Keyspace) {
			s.set(shardState{keys: 1})
			wantRecent(t, k, 1)
			s.set(shardState{keys: 2})
			k.Current(t.Context())
			s.set(shardState{keys: 3, delay: time.Hour, down: down})
			asked := time.Now()
			wantRecent(t, k, 2)
			wantRecent(t, k, 2)
			waited := time.Since(asked)
			if waited != wait {
				t.Errorf("down: %v: two calls have waited for %v of virtual time, want %v", down, waited, wait)
			}
		})
	}
}
