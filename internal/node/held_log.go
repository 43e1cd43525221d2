package node

import (
	"slices"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// maxHeldUpdates bounds the entries of a shared sync, since each scan and count among them must merge them all. The
// pipeline does not wait for the sync that this limit starts.
const maxHeldUpdates = 256

// heldLog keeps a core's log batches back from a provisional answer on. Otherwise a pipeline's first write would start
// a sync at once, and the others would need a second one. The next tick releases them, and so does any request that may
// be waiting for them, such as the pipeline's confirmation or another client's write.
type heldLog struct {
	// batch has the updates of the batches up to seq; nil: there are none.
	batch   *raftlog.Batch
	seq     uint64
	holding bool
}

// decide must precede add and release in each pass.
func (h *heldLog) decide(events []reactor.Event, fx *core.Effects) {
	provisional := func(c replica.Completion) bool { return c.Provisional }
	releases := func(e reactor.Event) bool {
		answers := func(c replica.Completion) bool { return c.Request == e.Request }
		leaves := func(c *replica.LongRead) bool { return c.Request() == e.Request }
		return e.Durable == 0 && !e.Observes && !slices.ContainsFunc(fx.Completions, answers) &&
			!slices.ContainsFunc(fx.LongReads, leaves)
	}
	// The search is quadratic, and a pass with many events is worth a sync anyway.
	h.holding = (h.batch != nil || slices.ContainsFunc(fx.Completions, provisional)) &&
		len(events) <= maxHeldUpdates && !slices.ContainsFunc(events, releases)
}

func (h *heldLog) add(batch *raftlog.Batch, seq uint64) {
	if h.seq = seq; h.batch == nil {
		h.batch = batch
	} else {
		h.batch.Updates = append(h.batch.Updates, batch.Updates...)
	}
}

// release returns the batch that must be written now, or nil.
func (h *heldLog) release() (batch *raftlog.Batch, seq uint64) {
	if h.batch != nil && (!h.holding || len(h.batch.Updates) >= maxHeldUpdates) {
		batch, h.batch = h.batch, nil
	}
	return batch, h.seq
}
