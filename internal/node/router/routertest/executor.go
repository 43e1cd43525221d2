package routertest

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
)

// Host is an [executor.Host] without local replicas, whose lanes run when the test says so.
type Host struct {
	Store *kvtest.Store
	View  *router.Topology
	// Now is the monotonic time. The time of the cluster, like that of the store, is always zero.
	Now time.Duration
	// Intercept sees each batch first, and returns true if it has answered it. It may be nil.
	Intercept func(*router.Batch) bool

	lanes []*executor.Lane
}

// NewExecutor returns an executor on the host.
func (h *Host) NewExecutor() *executor.Executor {
	return executor.New(executor.Config{Host: h, Boot: 1, Timeout: katakv.DefaultRequestTimeout})
}

// Topology implements [executor.Host].
func (h *Host) Topology() *router.Topology { return h.View }

// Monotonic implements [executor.Host].
func (h *Host) Monotonic() time.Duration { return h.Now }

// ClusterTime implements [executor.Host].
func (h *Host) ClusterTime() (now int64, agreed bool) { return 0, true }

// Compute implements [executor.Host].
func (h *Host) Compute(run func(engine.Reader)) { run(nil) }

// Drive implements [executor.Host].
func (h *Host) Drive(l *executor.Lane) { h.lanes = append(h.lanes, l) }

// Run executes one batch of each lane in turn, until all are idle.
func (h *Host) Run() {
	for len(h.lanes) > 0 {
		l := h.lanes[0]
		h.lanes = h.lanes[1:]
		b := l.Next()
		switch {
		case b == nil:
			continue
		case h.Intercept != nil && h.Intercept(b):
		case b.Atomic != nil:
			Execute(h.Store, *b)
		default:
			for i := range b.Calls {
				c := &b.Calls[i]
				c.Reply, c.Served.Shard, c.Served.Index = h.Store.Execute(&c.Operation)
			}
		}
		h.Drive(l)
	}
}
