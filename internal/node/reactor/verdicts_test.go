package reactor_test

import (
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/liveness"
)

// judgingHost counts the verdicts that it gets while the watch is unlocked.
type judgingHost struct {
	*host
	watch    sync.Mutex
	unlocked int
}

func (h *judgingHost) Judged(liveness.Verdict) {
	if h.watch.TryLock() {
		h.unlocked++
		h.watch.Unlock()
	}
}

func TestVerdictsAreLoggedOutsideTheLock(t *testing.T) {
	_, base := start(t, 3)
	h, r := &judgingHost{host: base}, router.New(time.Second, 1)
	r.SetMap(1, h.topology.Map)
	m := reactor.New(h, r, reactor.Locks{Router: &sync.Mutex{}, Watch: &h.watch})
	m.StartProbing(liveness.Config{Boot: 1})
	m.Watch(func(w *liveness.Watch) { w.Refused(h.Boot(), 2) })
	if h.unlocked != 1 {
		t.Errorf("got %d verdicts outside the lock, want 1", h.unlocked)
	}
}
