package reactor

import (
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
)

// StaleNameTime is how long DNS caches are assumed to return a node's former IP address: the default TTL in Kubernetes.
const StaleNameTime = 30 * time.Second

// Readdressed says that a peer has restarted with a new IP address behind the name that cluster clients dial. A client
// that is redirected there too soon dials the old address, and waits for its timeout. So for StaleNameTime, this node
// avoids giving the peer leaderships and naming it as a replica.
func (m *Reactor) Readdressed(node katakv.NodeID) {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.staleUntil[node] = m.host.Monotonic() + StaleNameTime
}

// readdressedNodes returns the peers for which Readdressed was called within StaleNameTime, sorted.
func (m *Reactor) readdressedNodes() []katakv.NodeID {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	if len(m.staleUntil) == 0 {
		return nil
	}
	now := m.host.Monotonic()
	maps.DeleteFunc(m.staleUntil, func(_ katakv.NodeID, until time.Duration) bool { return now >= until })
	return slices.Sorted(maps.Keys(m.staleUntil))
}
