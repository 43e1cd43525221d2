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

var (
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

// Handles reports whether a batch must be executed by [Hub.Run].
func Handles(batch *router.Batch) bool {
	if len(batch.Calls) != 1 || batch.Atomic != nil {
		return false
	}
	op := &batch.Calls[0].Operation
	return (op.Wait != nil || op.Spec.StreamsAt > 0 && batch.Mode == router.Forward) && !op.OneSlot()
}

// Run executes a batch and fills in its reply. When ctx ends, a blocked command is answered as if it had timed out.
// An attempt in progress is completed first.
func (h *Hub) Run(ctx context.Context, batch router.Batch) {
	op := &batch.Calls[0].Operation
	w := waiter{attempter: &pop{h.config.Execute, batch}, hub: h, batch: &batch, woken: make(chan struct{}, 1)}
	if op.Spec.StreamsAt > 0 {
		s := &streamRead{h.config.Execute, batch, stream.SpreadStreams(op), &h.lastIDs}
		if !op.Writes() && !s.learnLastIDs(ctx) { // the id for $ selects the queue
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

// sweep runs until no queue is left, so that a node without blocked clients has no timer.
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
			h.mu.rouseTakers()
		}
		more = len(h.mu.bySource) > 0
		h.mu.sweeping = more
		h.mu.Unlock()
	}
}
