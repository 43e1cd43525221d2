package server_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/kv"
)

// slowLog is a backend that answers provisionally, and whose shared syncs take a second each. No other time passes.
type slowLog struct {
	*fakeBackend
	syncs, published atomic.Int64
	hangs            atomic.Bool
	unconfirmed      atomic.Bool
}

func (l *slowLog) Run(ctx context.Context, batch router.Batch) {
	if l.fakeBackend.Run(ctx, batch); batch.Provisional != nil {
		batch.Provisional.Answers++
		l.unconfirmed.Store(true)
	}
}

func (l *slowLog) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	return runLater(ctx, l, *batch, done)
}

func (l *slowLog) Publish(channels.Kind, []byte, []byte) int {
	l.published.Add(1)
	return 0
}

func (l *slowLog) confirm(context.Context, *router.Provisional, kv.KeyFilter) *katakv.Error {
	if l.syncs.Add(1); l.hangs.Load() {
		return katakv.Errorf(katakv.CodeUnknown, "sync")
	}
	l.unconfirmed.Store(false)
	return nil
}

func connectWithSlowLog(t *testing.T, adjust ...func(*server.Config, *slowLog)) (*testClient, *slowLog) {
	t.Helper()
	log := new(slowLog)
	n := startNode(t, router.Forward, func(c *server.Config, backend *fakeBackend) {
		log.fakeBackend, c.Backend, c.Confirm = backend, log, log.confirm
		backend.setTopology(router.NewTopology(1, fakeMap([]string{c.Listener.Addr().String()}, 1), noLeader))
		c.Now = func() time.Time { return time.Unix(log.syncs.Load(), 0) }
		for _, change := range adjust {
			change(c, log)
		}
	})
	return connect(t, n.address()), log
}

func TestFailedSharedSyncRevealsNothing(t *testing.T) {
	c, log := connectWithSlowLog(t)
	c.do("SET", "long", strings.Repeat("x", control.FlushBytes))
	log.hangs.Store(true)
	short := strings.NewReplacer("-UNKNOWN sync", "unknown", "-"+pipeline.ErrSkipped.Error(), "skipped")
	for commands, want := range map[string]string{
		"INCR a; READWRITE; SELECT 0; DBSIZE; PUBLISH c m; INCR a":    "unknown +OK +OK unknown unknown unknown",
		"INCR a; READWRITE; MULTI; INCR a; PUBLISH c m; EXEC; PING":   "unknown +OK +OK +QUEUED +QUEUED unknown +PONG",
		"INCR a; MULTI; TIME; INCR a; EXEC":                           "unknown +OK +QUEUED +QUEUED unknown",
		"INCR a; WATCH a; MULTI; INCR a; EXEC":                        "unknown unknown +OK +QUEUED unknown",
		"INCR a; READWRITE; EVAL redis.call('publish','c','m') 0":     "unknown +OK unknown",
		"INCR a; READWRITE; GET long; READWRITE; INCR a; PUBLISH c m": "unknown +OK unknown +OK skipped skipped",
		"INCR a; READWRITE; MIGRATE 127.0.0.1 1 a 0 1":                "unknown +OK skipped",
	} {
		if got := short.Replace(c.doAll(commands)); got != want || log.published.Load() > 0 {
			t.Errorf("%s: got %.200s and %d messages, want %s", commands, got, log.published.Load(), want)
		}
	}
	log.hangs.Store(false)
	if c.doAll("INCR a; READWRITE; PUBLISH c m; EVAL redis.call('publish','c','m') 0"); log.published.Load() != 2 {
		t.Errorf("got %d messages after a sync, want 2", log.published.Load())
	}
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

func TestDeferredSyncsAreSharedExceptAroundSCAN(t *testing.T) {
	c, log := connectWithSlowLog(t, func(config *server.Config, _ *slowLog) {
		config.SyncMode = func() string { return "everysec" }
	})
	for pipeline, want := range map[string]int64{"SET a 1; TIME; SET a 2": 1, "SET a 1; SCAN 0; SET a 2": 0} {
		before := log.syncs.Load()
		c.doAll(pipeline)
		got := log.syncs.Load() - before
		if got != want {
			t.Errorf("%s: got %d shared syncs, want %d", pipeline, got, want)
		}
	}
}

// On a node that defers syncs, WAITAOF syncs the log, which must have the pipeline's provisional writes by then.
func TestWaitAOFCoversProvisionalWrites(t *testing.T) {
	c, log := connectWithSlowLog(t, func(config *server.Config, log *slowLog) {
		config.SyncMode = func() string { return "everysec" }
		config.AwaitSync = func(context.Context) error {
			if log.unconfirmed.Load() {
				return errors.New("the sync misses a write")
			}
			return nil
		}
	})
	for commands, want := range map[string]string{
		"SET a 1; READWRITE; WAITAOF 1 0 0; SET a 2":          "+OK +OK [:1 :0] +OK",
		"SET a 1; READWRITE; SET a 2; WAITAOF 1 0 0; SET a 3": "+OK +OK +OK [:1 :0] +OK",
		"SET a 1; WAITAOF 1 0 0; SET a 2; READWRITE; SET a 3": "+OK [:1 :0] +OK +OK +OK",

		"SET a 1; READWRITE; MULTI; SET a 2; WAITAOF 1 0 0; EXEC; SET a 3": "+OK +OK +OK +QUEUED +QUEUED [+OK [:1 :0]] +OK",
	} {
		before := log.syncs.Load()
		got := c.doAll(commands)
		if got != want || log.syncs.Load() == before {
			t.Errorf("%s: got %s after %d shared syncs, want %s after some", commands, got, log.syncs.Load()-before, want)
		}
	}
	log.hangs.Store(true)
	got := c.doAll("SET a 1; READWRITE; SET a 2; WAITAOF 1 0 0; SET a 3")
	const want = "-UNKNOWN sync +OK -UNKNOWN sync [:0 :0] -UNKNOWN sync"
	if got != want {
		t.Errorf("with a stalled log: got %s, want %s", got, want)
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
