package server_test

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// route is one way of a command to the router.
type route struct {
	// pipeline has commands that are sent together, separated by semicolons, or the operations of an HTTP request.
	pipeline string
	// entry is the method of the backend that gets the batch, and counted the command in the statistics.
	entry, counted string
	// internal is set if a handler uses the replies.
	reads, writes, internal, http bool
}

var routes = map[string]route{
	"fast read":       {pipeline: "GET k", entry: "StartBatch", counted: "get", reads: true},
	"submitted write": {pipeline: "EVAL return 1 k", entry: "StartBatch", counted: "eval", writes: true},
	"batch":           {pipeline: "GET k; EVAL return 1 k; TIME", counted: "eval", reads: true, writes: true},
	"pipelined MULTI": {pipeline: "MULTI; GET k; SET k 1; EXEC; TIME", counted: "exec", reads: true, writes: true},
	"EXEC":            {pipeline: "MULTI; GET k; EVAL return 1 k; EXEC", counted: "exec", reads: true, writes: true},
	"pipelined script": {
		pipeline: "MULTI; GET k; EVAL return 1 other; EXEC; TIME", counted: "exec", reads: true, writes: true,
	},
	"cross-shard EXEC": {
		pipeline: "MULTI; GET k; EVAL return 1 other; EXEC", counted: "exec", reads: true, writes: true,
	},
	"blocking write": {pipeline: "BLPOP k 1", entry: "StartBatch", counted: "blpop", writes: true},
	"blocking read": {
		pipeline: "XREAD BLOCK 1 STREAMS k 0", entry: "StartBatch", counted: "xread", reads: true,
	},
	"traced":              {pipeline: "KATA JOURNEY EVAL return 1 k; TIME", counted: "eval", reads: true, writes: true},
	"cross-database copy": {pipeline: "COPY k other DB 2", counted: "copy", writes: true},
	"fan-out":             {pipeline: "DBSIZE", counted: "dbsize", internal: true},
	"HTTP":                {pipeline: `{"run":["EVAL","return",1,"k"]}`, http: true},
	"cross-shard HTTP":    {pipeline: `{"run":["EVAL","return",1,"k"]},{"run":["GET","other"]}`, http: true},
}

// concerns each check one thing that all routes must handle alike, as far as it applies to them.
var concerns = map[string]func(*testing.T, *routeTest){
	"entry": func(t *testing.T, r *routeTest) {
		if r.send(t); r.last(t).entry != cmp.Or(r.entry, "Run") {
			t.Errorf("the batch went to %s", r.last(t).entry)
		}
	},
	"permissions": func(t *testing.T, r *routeTest) {
		r.client.do("ACL", "SETUSER", "u", "resetkeys", "-dbsize")
		if got := r.send(t); !strings.Contains(got, "permissions") || r.spy.last.Load() != nil {
			t.Errorf("got %s, want a refusal and no batch", got)
		}
	},
	"rules for scripts": func(t *testing.T, r *routeTest) {
		r.send(t)
		got := r.anyCall(t, func(c router.Call) bool { return len(c.Operation.ScriptRules) > 0 })
		if got != strings.Contains(r.pipeline, "EVAL") {
			t.Errorf("has rules: %v", got)
		}
	},
	"sessions": func(t *testing.T, r *routeTest) {
		r.client.do("SET", "other", "1")
		shard, _ := r.spy.Topology().ShardAt(r.last(t).Calls[0].Operation.Slot())
		r.send(t)
		if index, _ := r.last(t).Session.Seen(shard.ID); index == 0 {
			t.Error("the session lacks the earlier write")
		}
	},
	"tracking": func(t *testing.T, r *routeTest) {
		r.client.do("HELLO", "3")
		r.client.do("CLIENT", "TRACKING", "ON")
		if r.send(t); r.reads && !r.anyCall(t, func(c router.Call) bool { return c.Tracked }) {
			t.Error("the read is not tracked")
		}
	},
	"statistics": func(t *testing.T, r *routeTest) {
		r.send(t)
		got := r.client.do("INFO", "commandstats")
		if !r.http && !strings.Contains(got, "cmdstat_"+r.counted+":calls=1,") {
			t.Errorf("got %s, want one %s", got, r.counted)
		}
	},
	"keyspace misses": func(t *testing.T, r *routeTest) {
		r.client.do("SET", "k", "1")
		r.send(t)
		if got := r.client.do("INFO", "stats"); !strings.Contains(got, "keyspace_misses:0") {
			t.Errorf("got %s, want no miss", got)
		}
	},
	"slow log": func(t *testing.T, r *routeTest) {
		r.client.do("CONFIG", "SET", "slowlog-log-slower-than", "0")
		r.send(t)
		first, _, _ := strings.Cut(r.pipeline, " ")
		got := strings.ToLower(r.client.do("SLOWLOG", "GET"))
		if !r.http && !strings.Contains(got, `"`+r.counted+`"`) && !strings.Contains(got, `"`+strings.ToLower(first)+`" "k"`) {
			t.Errorf("got %s, want %s", got, r.counted)
		}
	},
	"samples": func(t *testing.T, r *routeTest) {
		monitor := run(t, r.address, "MONITOR => +OK")
		r.send(t)
		r.client.do("ECHO", "end")
		var lines string
		for !strings.Contains(lines, `"end"`) {
			lines += strings.ToLower(monitor.next())
		}
		if want := cmp.Or(r.counted, "eval"); strings.Count(lines, `"`+want+`"`) != 1 {
			t.Errorf("got %s, want one %s", lines, want)
		}
	},
	"access statistics": func(t *testing.T, r *routeTest) {
		r.client.do("CLIENT", "NO-TOUCH", "ON")
		r.send(t)
		if got := r.anyCall(t, func(c router.Call) bool { return !c.Operation.NoTouch }); got != (r.http || r.internal) {
			t.Errorf("touches keys: %v", got)
		}
	},
	"retries": func(t *testing.T, r *routeTest) {
		r.client.do("BLPOP", "other", "1")
		if r.send(t); r.last(t).RetryWrites == r.http {
			t.Errorf("retries writes: %v", r.http)
		}
	},
	"errors that are no failure": func(t *testing.T, r *routeTest) {
		if !r.http {
			r.pipeline += "; TIME; SET other 1"
		}
		for _, err := range []*katakv.Error{command.ErrWrongType, command.ErrLostReply, command.ErrLostResult} {
			r.spy.failure.Store(err)
			if got := r.send(t); strings.Contains(got, "an earlier write of this pipeline failed") {
				t.Errorf("got %s", got)
			}
		}
	},
	"order after a failure": func(t *testing.T, r *routeTest) {
		if r.spy.failure.Store(katakv.Errorf(katakv.CodeClusterDown, "no leader")); !r.http {
			r.pipeline += "; TIME; SET other 1"
		}
		if got := r.send(t); strings.Contains(got, "an earlier write of this pipeline failed") != r.writes {
			t.Errorf("got %s", got)
		}
	},
}

func TestRoutes(t *testing.T) {
	for name, route := range routes {
		for concern, check := range concerns {
			t.Run(name+"/"+concern, func(t *testing.T) {
				r := &routeTest{route: route}
				n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
					r.spy.fakeBackend, config.Backend = b, &r.spy
					r.hub = activity.New(activity.Config{Shards: b})
					config.Activity = r.hub
				})
				r.address = n.address()
				r.client = run(t, n.address(), "ACL SETUSER u on nopass ~k ~other +@all => +OK\nAUTH u x => +OK")
				check(t, r)
			})
		}
	}
}

type routeTest struct {
	route
	spy     spyBackend
	client  *testClient
	hub     *activity.Hub
	address string
}

// send takes the route, and returns the replies.
func (r *routeTest) send(t *testing.T) string {
	t.Helper()
	token := strings.Trim(r.client.do("KATA", "SESSION"), `"`)
	if r.spy.last.Store(nil); r.http {
		ctx := auth.WithUser(t.Context(), access.Compile(r.spy.Topology().Map.User("u")))
		body := strings.NewReader(`{"do":[` + r.pipeline + "]}")
		request, w := httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/kv", body), httptest.NewRecorder()
		request.Header.Set("Kata-Session", token)
		httpapi.New(httpapi.Config{Backend: &r.spy, Activity: r.hub}).ServeHTTP(w, request)
		return w.Body.String()
	}
	return r.client.doAll(r.pipeline)
}

func (r *routeTest) last(t *testing.T) *seenBatch {
	t.Helper()
	b := r.spy.last.Load()
	if b == nil {
		t.Fatal("the backend got no batch")
	}
	return b
}

func (r *routeTest) anyCall(t *testing.T, is func(router.Call) bool) bool {
	t.Helper()
	return slices.ContainsFunc(r.last(t).Calls, is)
}

type seenBatch struct {
	router.Batch
	entry string
}

// spyBackend records the last batch, as it arrived.
type spyBackend struct {
	*fakeBackend
	last    atomic.Pointer[seenBatch]
	failure atomic.Pointer[katakv.Error]
}

func (s *spyBackend) execute(ctx context.Context, entry string, batch router.Batch) {
	if batch.Meta {
		s.fakeBackend.Run(ctx, batch)
		return
	}
	seen := &seenBatch{batch, entry}
	seen.Calls, seen.Session = slices.Clone(batch.Calls), &session.Session{}
	for _, shard := range s.Topology().Map.Shards {
		index, _ := batch.Session.Seen(shard.ID)
		seen.Session.See(katakv.Served{Shard: shard.ID, Index: index})
	}
	if s.last.Store(seen); s.failure.Load() != nil {
		batch.Refuse(s.failure.Load())
		return
	}
	s.fakeBackend.Run(ctx, batch)
}

func (s *spyBackend) Run(ctx context.Context, batch router.Batch) { s.execute(ctx, "Run", batch) }

func (s *spyBackend) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	go func() {
		s.execute(ctx, "StartBatch", *batch)
		done()
	}()
	return nil
}
