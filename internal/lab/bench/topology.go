package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
)

// refreshInterval is the least time between two requests for the slot map. A failover moves thousands of slots, and
// each of them would cause one.
const refreshInterval = 100 * time.Millisecond

// slotMap has the owner of each slot. It is immutable. Nodes keep their index in later maps.
type slotMap struct {
	nodes []string
	owner [katakv.SlotCount]uint16
}

// topology is the slot map that all workers share. A worker that finds it outdated renews it for all.
type topology struct {
	seeds   []string
	options client.Options
	current atomic.Pointer[slotMap]

	renewal struct {
		sync.Mutex           // held during a renewal, which dials; others never wait for more than one
		last       time.Time // when the last renewal began
	}
}

// newTopology asks for the slot map in cluster mode. Otherwise each address is a node that owns no slots.
func newTopology(ctx context.Context, config *Config, options client.Options) (*topology, error) {
	t := &topology{seeds: config.Addrs, options: options}
	if !config.Cluster {
		t.current.Store(&slotMap{nodes: config.Addrs})
		return t, nil
	}
	t.current.Store(&slotMap{})
	if err := t.renew(ctx); err != nil {
		return nil, err
	}
	return t, nil
}

// refresh renews the map, unless that happened a moment ago or is in progress.
func (t *topology) refresh(ctx context.Context) {
	if !t.renewal.TryLock() {
		return
	}
	defer t.renewal.Unlock()
	if clock.Wall().Sub(t.renewal.last) < refreshInterval {
		return
	}
	t.renewal.last = clock.Wall()
	_ = t.renew(ctx) // on failure the old map stays, and redirects correct it
}

// moved updates the benchmark's slot map after a MOVED redirect. It asks for the whole map, since slots seldom move
// alone. If the map still names another owner, it publishes a copy with that slot corrected.
func (t *topology) moved(ctx context.Context, slot katakv.Slot, addr string) {
	t.refresh(ctx)
	t.renewal.Lock()
	defer t.renewal.Unlock()
	old := t.current.Load()
	if len(old.nodes) > 0 && old.nodes[old.owner[slot]] == addr {
		return
	}
	next := &slotMap{nodes: old.nodes, owner: old.owner}
	next.owner[slot] = next.index(addr)
	t.current.Store(next)
}

// index returns the index of a node, and adds the node if it is new.
func (m *slotMap) index(addr string) uint16 {
	for i, node := range m.nodes {
		if node == addr {
			return uint16(i)
		}
	}
	// The full slice expression makes append copy the array, which older maps share.
	m.nodes = append(m.nodes[:len(m.nodes):len(m.nodes)], addr)
	return uint16(len(m.nodes) - 1)
}

// renew replaces the benchmark's slot map by that of the first node that answers CLUSTER SLOTS. It asks the seeds and
// all known nodes in turn. Nodes keep their indexes in the new map. The caller must hold renewal, or be the only one.
func (t *topology) renew(ctx context.Context) error {
	old := t.current.Load()
	var problems []error
	for _, addr := range append(append([]string{}, t.seeds...), old.nodes...) {
		next := &slotMap{nodes: old.nodes}
		if err := next.ask(ctx, addr, t.options); err != nil {
			problems = append(problems, err)
			continue
		}
		t.current.Store(next)
		return nil
	}
	return fmt.Errorf("get the cluster's slots: %w", errors.Join(problems...))
}

// ask fills the map from the reply of one node.
func (m *slotMap) ask(ctx context.Context, addr string, options client.Options) error {
	conn, err := client.Dial(ctx, addr, options)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ranges, err := conn.ClusterSlots(ctx)
	if err != nil {
		return err
	}
	for _, slots := range ranges {
		index := m.index(slots.Leader)
		for slot := int(slots.First); slot <= int(slots.Last); slot++ {
			m.owner[slot] = index
		}
	}
	return nil
}
