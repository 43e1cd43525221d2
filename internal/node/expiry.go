package node

import (
	"fmt"
	"sync"

	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/expiry"
)

// SearchExpired implements [reactor.Core]. A read error stops the node.
func (l *coreLoop) SearchExpired(search *expiry.Search) {
	n, m := l.node, l.node.backend.Load()
	n.group.Start(func() {
		readers := expiry.Readers{Engine: m.engine}
		// Parallel tasks keep a disk busy. If the data is in memory, they would only take the CPUs from the core.
		if m.engine.WaitsForDisk() {
			readers.Load, readers.RunAll = m.rehearse, m.runOnLoaders
		}
		err := search.Run(readers)
		if err != nil {
			n.Fail(fmt.Errorf("%v: %w", search.Shard, err))
			return
		}
		l.Put(reactor.Searched(search))
	})
}

func (m *backend) rehearse(rehearsal func(loading engine.Reader)) {
	defer panics.Recover("warm-up", nil)
	loan := m.loader.NewLoan()
	defer loan.Repay()
	rehearsal(engine.NewMetered(m.engine.Loading(), loan))
}

// runOnLoaders runs tasks on the goroutines of warm-ups, and waits for them.
func (m *backend) runOnLoaders(tasks []func()) {
	var running sync.WaitGroup
	running.Add(len(tasks))
	for _, task := range tasks {
		m.loader.Go(func() {
			defer running.Done()
			task()
		})
	}
	running.Wait()
}
