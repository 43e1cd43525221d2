package blocking

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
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
	Execute  func(ctx context.Context, batch router.Batch)
	Topology func() *router.Topology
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
	return h
}

// Handles reports whether a batch must be executed by [Hub.Run], because no single shard can serve it. That is so for
// one command outside a transaction whose keys are in several slots, if it is a blocking command, or a stream read on a
// port that forwards requests.
func Handles(batch *router.Batch) bool {
	if len(batch.Calls) != 1 || batch.Atomic != nil {
		return false
	}
	op := &batch.Calls[0].Operation
	return (op.Wait != nil || op.Spec.StreamsAt > 0 && batch.Mode == router.Forward) && !op.OneSlot()
}

// Run executes a blocking command or stream read whose keys are in several slots, and fills in its reply. A stream read
// without BLOCK needs one attempt. Other commands alternate between non-blocking attempts and waiting in the hub's
// queues. When ctx ends, a blocked command is answered as if it had timed out. An attempt in progress is completed
// first.
func (h *Hub) Run(ctx context.Context, batch router.Batch) {
	op := &batch.Calls[0].Operation
	w := waiter{attempter: &pop{h.config.Execute, batch}, hub: h, batch: &batch, woken: make(chan struct{}, 1)}
	if op.Spec.StreamsAt > 0 {
		s := &streamRead{h.config.Execute, batch, stream.SpreadStreams(op), &h.lastIDs}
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

// startWatch starts the watch that all clients blocked on one key share: a read that blocks at the shard's leader until
// the key has elements. It runs on a new goroutine, because the caller holds h.mu. The outcome goes to
// [queues.watchEnded], which wakes clients. stop cancels the read.
func (h *Hub) startWatch(w *watch) (stop func()) {
	ctx, stop := context.WithCancel(h.ctx)
	h.config.Go(func() {
		defer stop()
		calls := []router.Call{{Operation: w.operation()}}
		h.config.Execute(ctx, router.Batch{Mode: router.Forward, Calls: calls})
		h.mu.Lock()
		defer h.mu.Unlock()
		h.mu.watchEnded(w, calls[0].Reply.Kind != command.ReplyError && !calls[0].Reply.NoElements())
	})
	return stop
}

// operation returns the internal blocking read that a watch sends to the shard's leader. It takes no element, and
// returns once the list or sorted set is non-empty, or the stream has entries after w.after.
func (w *watch) operation() (op command.Operation) {
	s := &w.queue.source
	if s.of == command.TypeStream {
		op = stream.AwaitEntries([]byte(s.key), []byte(w.after))
	} else {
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
