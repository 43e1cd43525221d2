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

// BeginEnforcing must be called before a map is published, and the function that it returns afterwards. That one
// blocks until the map is enforced.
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

// Confirmed returns the newest epoch that is enforced, given the published map; zero if there is none.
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
