package node

import (
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/readahead"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/kv"
)

// WarmUp implements [reactor.Core]. The parts of a warm-up run in parallel, and the last one informs the core.
func (l *coreLoop) WarmUp(w replica.WarmUp) {
	m, parts := l.node.backend.Load(), w.Parts()
	loaded := make([]kv.Loaded, len(parts))
	finish := func() {
		if w.Request != nil {
			w.Finish(loaded)
			l.Submit([]*replica.Request{w.Request})
		}
	}
	if len(parts) == 0 {
		finish()
		return
	}
	var finished atomic.Int32
	allowance := m.loader.NewAllowance()
	for i, part := range parts {
		m.loader.Go(func() {
			loaded[i] = m.load(part, allowance.Loan(i))
			if int(finished.Add(1)) == len(parts) {
				finish()
			}
		})
	}
}

// load runs one part of a warm-up. It does nothing once the node stops.
func (m *backend) load(part kv.WarmUpPart, loan *readahead.Loan) kv.Loaded {
	defer loan.Repay()
	defer panics.Recover("warm-up", nil)
	m.readLeases.reading.RLock() // keeps the engine open
	defer m.readLeases.reading.RUnlock()
	if m.readLeases.closed.Load() {
		return kv.Loaded{}
	}
	records := part.Records()
	if len(records) > 1 {
		loan.ReadAhead(m.engine, records)
	}
	part.Ahead = &subkeyLoader{of: m, loan: loan}
	return part.Load(m.engine.Loading(), loan)
}
