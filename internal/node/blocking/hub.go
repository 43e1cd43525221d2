package blocking

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// sweepInterval bounds how long a skipped attempt, or the refusal of a read-only cluster, is delayed.
const sweepInterval = 100 * time.Millisecond

// queueBytes is the memory of a queue. Most of it is the stack of its watch.
const queueBytes = 20 << 10

var (
	errManyKeys = katakv.Exhaustedf("this node has no memory to wait for more keys; nothing was changed: " +
		"wait for fewer keys, give them one hash tag, or give the node more memory")
	errReadOnly = katakv.Errorf(katakv.CodeClosed,
		"the cluster is read-only or a standby, and this command would take elements: connect to the primary")
	errStopping = katakv.Errorf(katakv.CodeClusterDown,
		"this node is stopping, and nothing was changed: connect to another one")
)

// Config connects a [Hub] to its node.
type Config struct {
	// Execute fills in the replies of a batch. A blocking operation in one slot ends with ctx.
	Execute  func(ctx context.Context, batch *router.Batch)
	Topology func() *router.Topology
	// HasLeader reports whether the shard of a slot seems to have a leader.
	HasLeader func(katakv.Slot) bool
	// Go starts a goroutine. It returns false if the node is stopping.
	Go func(func()) bool
	// Hold sets the memory of all queues, and returns false if the node has no room for it. It must not block.
	Hold func(bytes int) bool
}

// Hub executes the commands of one node's clients.
type Hub struct {
	config  Config
	ctx     context.Context
	lastIDs sharedReads

	mu struct {
		sync.Mutex
		*queues
		sweeping bool
	}
}

// New returns a hub. Its goroutines and blocked commands end with ctx.
func New(ctx context.Context, config Config) *Hub {
	h := &Hub{config: config, ctx: ctx, lastIDs: sharedReads{newest: make(map[string]*round)}}
	h.mu.queues = newQueues(h.startWatch)
	h.mu.tickets = clock.Wall().UnixMicro() // above those of the node's previous start
	return h
}

// Handles reports whether a batch must be executed by [Hub.Run], because it may need several shards. That is so for
// one command outside a transaction whose keys are in several slots, if it is a blocking command, or a stream read on a
// port that forwards requests.
func Handles(batch *router.Batch) bool {
	if len(batch.Calls) != 1 || batch.Atomic != nil {
		return false
	}
	op := &batch.Calls[0].Operation
	return (op.Wait != nil || op.Spec.StreamsAt > 0 && batch.Mode == router.Forward) && !op.OneSlot()
}

// Run executes a blocking command or stream read whose keys are in several slots, and fills in its reply. If one shard
// has all keys, its leader executes the command as it does one on a single slot. When ctx ends, a blocked command is
// answered as if it had timed out. An attempt in progress is completed first.
func (h *Hub) Run(ctx context.Context, batch *router.Batch) {
	call, topology := &batch.Calls[0], h.config.Topology()
	if topology.Map == nil || topology.InOneShard(&call.Operation) {
		began := clock.Monotonic()
		call.Operation.AnySlot = true
		h.config.Execute(ctx, batch)
		call.Operation.AnySlot = false
		if !call.Reply.LacksSlots() {
			return
		}
		call.Operation.Wait = call.Operation.Wait.After(clock.Monotonic() - began) // the shard was split
	}
	h.runAcrossShards(ctx, batch)
}

// runAcrossShards is [Hub.Run] for keys in several shards. A stream read without BLOCK needs one attempt. Other
// commands alternate between non-blocking attempts and waiting in the hub's queues.
func (h *Hub) runAcrossShards(ctx context.Context, batch *router.Batch) {
	op := &batch.Calls[0].Operation
	w := &waiter{hub: h, batch: batch, woken: make(chan struct{}, 1)}
	w.attempter = pop{w}
	if op.Spec.StreamsAt > 0 {
		s := &streamRead{h, batch, stream.SpreadStreams(op)}
		if !op.Writes() && !s.learnLastIDs(ctx) { // $ must be resolved first: an XREAD's queue depends on its id
			return
		}
		w.attempter, w.consumer = s, string(s.read.Consumer())
	}
	if op.Wait == nil {
		w.attempt(ctx, false)
		return
	}
	w.run(ctx)
}

func (h *Hub) readOnly() bool {
	m := h.config.Topology().Map
	return m != nil && m.Settings.Closed()
}

// popsPerShard reports whether the cluster has chosen fast multi-key commands over atomic ones.
func (h *Hub) popsPerShard() bool {
	m := h.config.Topology().Map
	return m != nil && m.Settings.MultiKeyCommands == placement.MultiKeyPerShard
}

// startWatch starts the watch that all clients blocked on one key share: a read that blocks at the shard's leader until
// the key has elements. It runs on a new goroutine, because the caller holds h.mu. The outcome goes to
// [queues.watchEnded], which wakes clients. stop cancels the read.
func (h *Hub) startWatch(w *watch) (stop func()) {
	onlyReleases := w.ticket != nil && len(w.listed) == 0
	if onlyReleases && !h.hasTickets() {
		return func() {}
	}
	ctx, stop := context.WithCancel(h.ctx)
	h.config.Go(func() {
		defer stop()
		calls := []router.Call{{Operation: h.watchOperation(w)}}
		h.config.Execute(ctx, &router.Batch{Mode: router.Forward, Calls: calls})
		h.mu.Lock()
		defer h.mu.Unlock()
		h.mu.watchEnded(w, &calls[0].Reply)
	})
	return stop
}

// watchOperation returns the internal blocking read that a watch sends to the shard's leader. It takes no element, and
// returns once the list or sorted set has elements for the watch's clients, or the stream has entries after w.after.
func (h *Hub) watchOperation(w *watch) (op command.Operation) {
	s := &w.queue.source
	switch {
	case s.of == command.TypeStream:
		op = stream.AwaitEntries([]byte(s.key), []byte(w.after))
	case h.hasTickets():
		w.ticket.Node = h.config.Topology().Self
		op = internode.AwaitTurn([]byte(s.key), s.of, w.ticket)
	default: // its reply is a turn for one client, whoever waits at other nodes
		op = internode.AwaitElements([]byte(s.key), s.of, 0)
	}
	op.DB = s.db
	return op
}

// sweep is the goroutine that calls [queues.sweep] periodically, to wake the blocked clients that no watch will wake.
// If the cluster has become read-only, it also wakes all commands that would remove elements, so that they fail. It
// ends when no queue is left, so that a node without blocked clients has no timer.
func (h *Hub) sweep() {
	ticks := clock.NewTicker(sweepInterval)
	defer ticks.Stop()
	for more := true; more; {
		select {
		case <-h.ctx.Done():
			return
		case <-ticks.C:
		}
		readOnly := h.readOnly()
		h.mu.Lock()
		if h.mu.sweep(); readOnly {
			h.mu.wakeConsumers()
		}
		h.config.Hold(len(h.mu.bySource) * queueBytes)
		more = len(h.mu.bySource) > 0
		h.mu.sweeping = more
		h.mu.Unlock()
	}
}
