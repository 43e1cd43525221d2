package sim

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/testbed/forgetful"
)

// coldShare is the share of plans whose data exceeds memory.
const coldShare = 0.2

// loader implements [engine.Loader] for one life of a node. Reads miss at random, and on Pebble also when its own
// caches lack the data.
type loader struct {
	cached, loading engine.Reader
	rng             *rand.Rand
}

// newLoader returns nil if all data is in memory.
func newLoader(n *Node, e engine.Engine) engine.Loader {
	o := &n.cluster.opts
	if o.Misses == 0 {
		return nil
	}
	l := &loader{cached: e, loading: e, rng: newRand(o.Seed, fmt.Sprintf("misses of %v in life %d", n.id, n.life))}
	onDisk, ok := e.(engine.Loader)
	if ok {
		l.cached, l.loading = onDisk.Cached(), onDisk.Loading()
	}
	l.cached = forgetful.Reader{Reader: l.cached, Misses: func() bool { return chance(l.rng, o.Misses) }}
	return l
}

// WaitsForDisk implements [engine.Loader]. Some requests read the engine itself, between those that do not.
func (l *loader) WaitsForDisk() bool { return chance(l.rng, 0.9) }

// Cached implements [engine.Loader].
func (l *loader) Cached() engine.Reader { return l.cached }

// Loading implements [engine.Loader].
func (l *loader) Loading() engine.Reader { return l.loading }

// A share of the warm-ups may read up to tightBudgetBytes, which stops them after a few records.
const tightBudgetShare, tightBudgetBytes = 0.1, 1 << 10

// budget implements [engine.Budget]. It is the number of bytes that a warm-up may still read.
type budget int

// Charge implements [engine.Budget].
func (b *budget) Charge(bytes int, _ bool) bool {
	*b -= budget(bytes)
	return *b > 0
}

// Reserve implements [engine.Budget].
func (b *budget) Reserve(bytes int) bool { return budget(bytes) < *b && b.Charge(bytes, true) }

// WarmUp loads a request's data after a random delay, so that writes come between, and submits it after another.
func (h host) WarmUp(w replica.WarmUp) {
	c := h.cluster
	if w.Request != nil {
		c.witness.blocked.left(h.Node, w.Request)
	}
	h.after(between(c.rng, 0, c.opts.Disk.MinSync), kindWarmUp, func() {
		var loaded []kv.Loaded
		left := budget(math.MaxInt)
		if chance(c.rng, tightBudgetShare) {
			left = budget(c.rng.IntN(tightBudgetBytes))
		}
		for _, part := range w.Parts() {
			loaded = append(loaded, part.Load(h.loader.Loading(), &left))
		}
		if w.Request == nil {
			return
		}
		w.Finish(loaded)
		h.after(between(c.rng, 0, c.opts.Disk.MaxSync), kindWarmUp, func() {
			c.witness.blocked.returned(h.Node, w.Request)
			h.Put(reactor.Event{Request: w.Request})
		})
	})
}

// SearchExpired runs a search after a random delay, and returns it after another, so that writes come before and after
// its reads.
func (h host) SearchExpired(search *expiry.Search) {
	c := h.cluster
	longest := 4 * c.opts.Disk.MaxSync
	h.after(between(c.rng, 0, longest), kindWarmUp, func() {
		readers := expiry.Readers{Engine: h.disk.engine}
		if h.loader != nil {
			readers.Load = func(rehearse func(engine.Reader)) { rehearse(h.loader.Loading()) }
		}
		c.fail(search.Run(readers))
		h.after(between(c.rng, 0, longest), kindWarmUp, func() { h.Put(reactor.Searched(search)) })
	})
}
