package node

import (
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/kv"
)

// maxLoaders is how many goroutines run warm-ups: enough reads under way to keep a fast SSD busy.
const maxLoaders = 128

// WarmUp implements [machine.Core]. The parts of a warm-up run in parallel, and the last one informs the core.
func (l *coreLoop) WarmUp(w replica.WarmUp) {
	m, parts := l.node.backend.Load(), w.Parts()
	finish := func() {
		if w.Request != nil {
			l.Submit([]*replica.Request{w.Request})
		}
	}
	if len(parts) == 0 {
		finish()
		return
	}
	var finished atomic.Int32
	for _, part := range parts {
		m.loaders.Go(func() {
			m.load(part)
			if int(finished.Add(1)) == len(parts) {
				finish()
			}
		})
	}
}

// load runs one part of a warm-up. It does nothing once the node stops.
func (m *backend) load(part kv.WarmUpPart) {
	defer panics.Recover("warm-up", nil)
	m.readLeases.reading.RLock() // keeps the engine open
	defer m.readLeases.reading.RUnlock()
	if m.readLeases.closed.Load() {
		return
	}
	records := part.Records()
	if len(records) > 1 {
		m.engine.ReadAhead(records)
	}
	part.Run(m.engine.Loading())
}
