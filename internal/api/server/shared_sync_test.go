package server_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/sharedsync"
)

// slowLog is a Raft log whose syncs take a second each. No other time passes.
type slowLog struct{ syncs atomic.Int64 }

func (*slowLog) MayDefer() bool { return true }
func (*slowLog) Synced() bool   { return true }

func (l *slowLog) Sync(context.Context) error {
	l.syncs.Add(1)
	return nil
}

func connectWithSlowLog(t *testing.T) (*testClient, *slowLog) {
	t.Helper()
	log := new(slowLog)
	n := startNode(t, router.Forward, func(c *server.Config, _ *fakeBackend) {
		c.SyncGate = sharedsync.New(log, clock.Monotonic)
		c.Now = func() time.Time { return time.Unix(log.syncs.Load(), 0) }
	})
	return connect(t, n.address()), log
}

func TestSyncIsSharedOnlyIfThatSavesOne(t *testing.T) {
	c, log := connectWithSlowLog(t)
	for pipeline, want := range map[string]int64{
		"SET a 1; TIME; SET a 2":                          1,
		"SET a 1; FLUSHDB":                                1,
		"WATCH a; MULTI; SET a 1; EXEC; SET a 2":          1,
		"SET a 1; PUBLISH c m; SET a 2":                   0,
		"SET a 1; TIME; GET a":                            0,
		"GET a; TIME; SET a 1":                            0,
		"WATCH a; MULTI; SET a 1; SET a 2; EXEC; UNWATCH": 0,
	} {
		before := log.syncs.Load()
		c.doAll(pipeline)
		if got := log.syncs.Load() - before; got != want {
			t.Errorf("%s: got %d shared syncs, want %d", pipeline, got, want)
		}
	}
}

func TestStatisticsIncludeASharedSync(t *testing.T) {
	c, _ := connectWithSlowLog(t)
	c.doAll("GET a; INCR a; TIME; INCR a")
	got := c.doAll("INFO commandstats; SLOWLOG GET")
	if !strings.Contains(got, "cmdstat_incr:calls=2,usec=1000000,") || !strings.Contains(got, `:1000000 ["INCR" "a"]`) {
		t.Errorf("got %s, want a second for INCR", got)
	}
}
