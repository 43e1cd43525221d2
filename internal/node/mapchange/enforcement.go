package mapchange

import (
	"slices"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// enforcement holds back the epoch that a node confirms to others while its blocked clients may still use permissions
// that a newer cluster map has revoked. Such a client waits at a shard's leader, which knows nothing of users.
type enforcement struct {
	ports []func() // set before the node starts

	mu sync.Mutex
	// held has the preceding epoch of each map that is being enforced, in ascending order.
	held []katakv.Epoch
}

// EnforceUsersWith registers functions that apply changed users to waiting clients. The node confirms a change once
// they have returned. Calls may overlap. Call EnforceUsersWith before the node starts.
func (e *enforcement) EnforceUsersWith(ports ...func()) { e.ports = ports }

// BeginEnforcing keeps this node from confirming a cluster map that changes users until its blocked clients have been
// checked against the new permissions. Call it before the map is published, and call enforce afterwards. enforce blocks
// until every port has made that check, and then lets the node confirm the map's epoch.
func (e *enforcement) BeginEnforcing(before, now *placement.Map) (enforce func()) {
	if sameUsers(before, now) {
		return func() {}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.held = append(e.held, before.Epoch)
	return func() {
		var ports sync.WaitGroup
		for _, port := range e.ports {
			ports.Go(port)
		}
		ports.Wait()
		e.mu.Lock()
		defer e.mu.Unlock()
		e.held = slices.DeleteFunc(e.held, func(epoch katakv.Epoch) bool { return epoch == before.Epoch })
	}
}

// Confirmed returns the cluster map epoch that this node may report to its peers; zero if it has no map. That is the
// epoch of the published map, or an earlier one while a change of users is still being applied to blocked clients.
func (e *enforcement) Confirmed(published *placement.Map) katakv.Epoch {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case published == nil:
		return 0
	case len(e.held) > 0:
		return min(e.held[0], published.Epoch)
	}
	return published.Epoch
}

func sameUsers(before, now *placement.Map) bool {
	same := func(a, b placement.User) bool { return a.Name == b.Name && a.Changed == b.Changed }
	return slices.EqualFunc(before.Users, now.Users, same)
}
