package watching

import (
	"context"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// topicBytes is the memory of an empty topic.
	topicBytes = 2 << 10
	// Topics together get 1/memoryShare of the node's memory, and of what its connections leave. They hold it for as
	// long as clients like.
	memoryShare = 4
)

var (
	errStopping = katakv.Errorf(katakv.CodeTryAgain, "this node is stopping: retry on another node")
	errNoMemory = katakv.Exhaustedf("this node has no memory for more watches: retry on another node")
)

// Reports is the node's [tracking.Reporter].
type Reports interface {
	Tracking() *tracking.Table
	StartTracking(ctx context.Context)
}

// Config connects a hub to its node.
type Config struct {
	Topology func() *router.Topology
	// Ask executes strong reads, and returns a call with the reply for each.
	Ask     func(context.Context, ...command.Operation) []router.Call
	Reports Reports
	Memory  *account.Account
	// MemoryBytes is the node's setting memory.
	MemoryBytes int
}

// Hub has the watches of one node.
type Hub struct {
	cfg   Config
	group *group.Group
	ctx   context.Context
	stop  context.CancelCauseFunc
	// These have a token for each page that is being listed.
	narrowListings, wideListings chan struct{}

	mu struct {
		sync.Mutex
		topics map[topicID]*topic
		index  index
		lanes  [laneCount]lane
		// listener is nil unless one runs.
		listener *listener
		// memory holds heldBytes, the sum for all topics.
		memory    account.Turn
		heldBytes int
	}
}

// NewHub returns a hub, which costs nothing while it has no watchers. The caller must stop it.
func NewHub(cfg Config) *Hub {
	h := &Hub{cfg: cfg, group: group.New()}
	h.narrowListings, h.wideListings = make(chan struct{}, maxNarrowListings), make(chan struct{}, maxWideListings)
	h.ctx, h.stop = context.WithCancelCause(context.Background())
	h.mu.topics, h.mu.index, h.mu.memory = map[topicID]*topic{}, newIndex(), cfg.Memory.NewTurn()
	return h
}

// Stop ends all watches with an error that sends their clients to other nodes, and waits for the hub's goroutines.
func (h *Hub) Stop() {
	h.stop(errStopping)
	h.group.Stop()
}

// join adds a watcher to the topic of a query. The channel is closed once the topic reflects all writes that were
// acknowledged before the call.
func (h *Hub) join(q Query) (*topic, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.startListenerLocked()
	t := h.mu.topics[q.id()]
	if t == nil {
		t = newTopic(h.ctx, q)
		h.mu.topics[t.id] = t
		h.mu.index.add(t)
		h.chargeLocked(t, topicBytes+2*(len(t.bounds.From)+len(t.bounds.To)))
	}
	t.watchers++
	if t.refreshed == nil {
		t.refreshed = make(chan struct{})
	}
	h.markStaleLocked(t, t.slots)
	return t, t.refreshed
}

func (h *Hub) leave(t *topic) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.watchers--
	if t.watchers == 0 {
		h.endLocked(t, errStopping) // nobody sees the cause
	}
}

// end removes a topic. Its watchers get the error, and a new one begins with a new topic.
func (h *Hub) end(t *topic, cause *katakv.Error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endLocked(t, cause)
}

func (h *Hub) endLocked(t *topic, cause *katakv.Error) {
	if !h.hasLocked(t) {
		return
	}
	delete(h.mu.topics, t.id)
	h.mu.index.remove(t)
	h.mu.heldBytes -= t.chargedBytes
	h.mu.memory.Hold(h.mu.heldBytes)
	t.end(cause)
}

func (h *Hub) hasLocked(t *topic) bool { return h.mu.topics[t.id] == t }

func (h *Hub) charge(t *topic, grownBytes int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.hasLocked(t) {
		h.chargeLocked(t, grownBytes)
	}
}

// chargeLocked accounts for a change of a topic's size. If memory is short, it ends the largest topic, so that one
// watch of a huge range cannot take away the others.
func (h *Hub) chargeLocked(t *topic, grownBytes int) {
	t.chargedBytes += grownBytes
	h.mu.heldBytes += grownBytes
	limit := h.cfg.Memory.Attainable()/memoryShare + h.mu.heldBytes/memoryShare // the sum could overflow
	limit = min(limit, h.cfg.MemoryBytes/memoryShare)
	isWithinLimit := grownBytes <= 0 || h.mu.heldBytes <= limit
	if isWithinLimit && h.mu.memory.Hold(h.mu.heldBytes) {
		return
	}
	largest, cause := t, errNoMemory
	for _, other := range h.mu.topics {
		if other.chargedBytes > largest.chargedBytes {
			largest = other
		}
	}
	if largest.chargedBytes > limit/2 { // another node would refuse it too
		cause = katakv.Errorf(katakv.CodeTooLarge, "the watched keys exceed this node's %s for watches: "+
			"watch a smaller range or leave out the values, or use the change feed", bytesize.Format(int64(limit)))
	}
	h.endLocked(largest, cause)
}
