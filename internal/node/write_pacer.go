package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/backpressure"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/engine"
)

// writePacer delays the writes of clients as package backpressure decides. That happens before their timeouts begin.
type writePacer struct {
	pressure func() engine.Pressure
	ofPeers  atomic.Uint32 // the pressure on other nodes, as of the last tick
	delayed  atomic.Int64  // the sum of all delays, as a time.Duration

	mu    sync.Mutex
	pacer backpressure.Pacer
}

// enginePressure returns the pressure of this node's state engine.
func (n *Node) enginePressure() engine.Pressure {
	m := n.backend.Load()
	if m == nil {
		return 0
	}
	return m.engine.Pressure()
}

// writePressure returns the pressure that the writes of this node's clients may meet, here or on other nodes.
func (n *Node) writePressure() engine.Pressure {
	return max(n.enginePressure(), engine.Pressure(n.writePacer.ofPeers.Load()))
}

// tryPass reports whether the calls may start at once.
func (p *writePacer) tryPass(calls []router.Call) bool {
	pressure := p.pressure()
	if pressure == 0 {
		return true
	}
	bytes := writtenBytes(calls)
	if bytes == 0 {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pacer.TryPass(clock.Monotonic(), pressure, bytes)
}

// wait returns when the calls may start, or ctx has ended.
func (p *writePacer) wait(ctx context.Context, calls []router.Call) {
	if p.tryPass(calls) {
		return
	}
	began, bytes := clock.Monotonic(), writtenBytes(calls)
	p.mu.Lock()
	ticket, step := p.pacer.Enter(began, bytes)
	p.mu.Unlock()
	for step > 0 {
		select {
		case <-clock.After(step):
		case <-ctx.Done():
		}
		step = p.remaining(ctx, ticket)
	}
	p.delayed.Add(int64(clock.Monotonic() - began))
}

func (p *writePacer) remaining(ctx context.Context, ticket backpressure.Ticket) time.Duration {
	pressure := p.pressure()
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil {
		p.pacer.Leave(ticket)
		return 0
	}
	return p.pacer.Remaining(clock.Monotonic(), pressure, ticket)
}

// writtenBytes returns the size of the calls that write.
func writtenBytes(calls []router.Call) (bytes int) {
	for i := range calls {
		op := &calls[i].Operation
		if op.Writes() {
			bytes += op.Bytes()
		}
	}
	return bytes
}
