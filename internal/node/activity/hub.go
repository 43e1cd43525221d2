package activity

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Shards executes operations for a hub.
type Shards interface {
	Topology() *router.Topology
	Run(ctx context.Context, batch router.Batch)
}

// Config configures a [Hub]. Only Shards is required.
type Config struct {
	Shards Shards
	// Send sends a message without blocking, and reports whether it may arrive. Without it the hub has no peers.
	Send func(to katakv.NodeID, m wire.Message) bool
	// Go runs a function in the background with a context that ends when the node stops. It returns false if the node
	// is stopping.
	Go func(func(context.Context)) bool
	// HasLeaders reports whether all shards have a leader that this node can reach. Without it, a shard that is slow to
	// count its keys is assumed to be down.
	HasLeaders func() bool
	// Pins makes exact counts of keys see one snapshot.
	Pins *pinning.Service
}

// Hub records the activity of one node's clients, and collects that of the other nodes.
type Hub struct {
	cfg     Config
	sampler sampler
	// listeners counts the monitors and running HOTKEYS profiles, which need every command.
	listeners atomic.Int32

	recorder    recorder
	profiler    profiler
	monitors    monitors
	queries     queries
	frequencies frequencies
	bigKeys     Keyspace
	handlers    map[QueryKind]func(ctx context.Context, body []byte) []byte // see [Handle]
}

// New returns the hub for a node's hot key statistics, HOTKEYS profiles and MONITOR, with nothing recorded.
func New(cfg Config) *Hub {
	if cfg.Go == nil {
		cfg.Go = func(f func(context.Context)) bool {
			go f(context.Background())
			return true
		}
	}
	if cfg.HasLeaders == nil {
		cfg.HasLeaders = func() bool { return false }
	}
	h := &Hub{cfg: cfg, queries: queries{open: make(map[uint64]chan []byte)}}
	h.handlers = make(map[QueryKind]func(context.Context, []byte) []byte)
	// Profiles and monitors share one count. While it is above zero, every command is recorded, not only samples.
	h.profiler.listeners, h.monitors.listeners = &h.listeners, &h.listeners
	// The search for big keys covers all databases on all shards.
	h.bigKeys.hub, h.bigKeys.ranges = h, allShardRanges
	return h
}

// Pick decides whether a command must be recorded, and returns its [Command.Weight]. It takes a few nanoseconds.
func (h *Hub) Pick(now time.Time, dice *Dice) (weight int64, wanted bool) {
	weight = h.sampler.pick(uint32(now.Unix()), dice)
	return weight, weight > 0 || h.listeners.Load() > 0
}

// Record records executed commands of one client. Sampled commands, which have a weight, go into the statistics of hot
// keys and clients. All commands go to a running HOTKEYS profile and to the monitors. It keeps none of their memory.
func (h *Hub) Record(now time.Time, client Client, commands ...Command) {
	for i := range commands {
		if commands[i].Weight > 0 {
			h.recorder.add(now, client, &commands[i])
		}
	}
	if h.listeners.Load() > 0 {
		h.profiler.add(now, commands)
		h.monitors.publish(now, client, commands)
	}
}
