package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/router/routertest"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// fakeNode executes operations as a node of a cluster.
type fakeNode struct {
	topology *router.Topology
	store    *kvtest.Store
	mu       sync.Mutex
	// before, if set, may answer an operation in the node's place.
	before func(op *command.Operation) *command.Reply
	read   katakv.Consistency // of the last batch
	steps  []journey.Step     // of the journey of every batch
}

const (
	maxValueBytes = 1 << 20
	serverTimeout = 500 * time.Millisecond
)

func newFakeNode(t *testing.T) *fakeNode {
	t.Helper()
	nodes := make([]placement.Node, 3)
	for i := range nodes {
		nodes[i].Addresses = placement.Addresses{
			Peer: fmt.Sprintf("h:%d", 10+i), Cluster: fmt.Sprintf("h:%d", 20+i), Plain: fmt.Sprintf("h:%d", 30+i), HTTP: fmt.Sprintf("h:%d", 40+i),
		}
	}
	m, err := placement.Bootstrap(0xaa, nodes, 3, placement.Settings{Replicas: 3, MaxValueBytes: maxValueBytes})
	if err != nil {
		t.Fatal(err)
	}
	m.FeatureLevel = katakv.MaxFeatureLevel
	n := &fakeNode{store: kvtest.New(t, m.Shards), steps: []journey.Step{{Kind: journey.Received, Node: 1}}}
	n.topology = router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 })
	return n
}

// forgetSplits gives the node a map with one shard, and keeps the shards that answer.
func (n *fakeNode) forgetSplits() {
	m := *n.topology.Map
	m.Shards = slices.DeleteFunc(slices.Clone(m.Shards), func(s placement.Shard) bool { return s.Slots != nil && s.Slots.First > 0 })
	for i := range m.Shards {
		if m.Shards[i].Slots != nil {
			m.Shards[i].Slots = new(slot.All)
		}
	}
	n.topology = router.NewTopology(1, &m, func(katakv.ShardID) katakv.NodeID { return 1 })
}

func (n *fakeNode) Topology() *router.Topology { return n.topology }

func (n *fakeNode) Run(_ context.Context, batch router.Batch) {
	calls := batch.Calls
	defer routertest.DropAttachments(calls)
	n.recordRead(batch.Read)
	for i := range n.steps {
		batch.Journey.Record(n.steps[i].At, n.steps[i])
	}
	if batch.Atomic != nil {
		routertest.Execute(n.store, batch)
		return
	}
	for i := range calls {
		op := &calls[i].Operation
		if batch.Mode != router.Forward {
			calls[i].Reply = command.ErrorReply(katakv.Errorf(katakv.CodeInternal, "HTTP never redirects"))
			continue
		}
		if n.before != nil {
			if reply := n.before(op); reply != nil {
				calls[i].Reply = *reply
				continue
			}
		}
		if op.Idempotent != nil {
			op.Idempotent.Retention = katakv.DefaultRequestRetention
		}
		var shard katakv.ShardID
		var index katakv.Index
		calls[i].Reply, shard, index = n.store.Execute(op)
		calls[i].Served = served(op, batch.Read, shard, index)
		batch.Session.See(calls[i].Served)
	}
}

func (n *fakeNode) recordRead(read katakv.Consistency) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.read = read
}

// lastRead is what the last batch asked for.
func (n *fakeNode) lastRead() katakv.Consistency {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.read
}

// served tells of node 2 that it answered as was asked, and some microseconds late.
func served(op *command.Operation, read katakv.Consistency, shard katakv.ShardID, index katakv.Index) katakv.Served {
	s := katakv.Served{Shard: shard, Index: index, Node: 2, Level: read.Level}
	switch {
	case op.Writes():
		s.Level = katakv.LevelStrong
	case read.Level == katakv.LevelBounded:
		s.Age = 1001 * time.Microsecond
	case read.Level != katakv.LevelStrong:
		s.Age = katakv.UnknownAge
	}
	return s
}

// testAPI is an API behind a real HTTP server, as admin serves it.
type testAPI struct {
	t         *testing.T
	node      *fakeNode
	api       *httpapi.API
	url       string
	transport *http.Transport
	// taken is how many bytes of bodies the API has read.
	taken atomic.Int64
}

func open(t *testing.T, config httpapi.Config) *testAPI {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return openOn(t, listener, time.Minute, config)
}

// openInMemory is open for a test in virtual time. The server's own deadlines are as short as serverTimeout.
func openInMemory(t *testing.T, config httpapi.Config) *testAPI {
	t.Helper()
	return openOn(t, memnet.Listen(), serverTimeout, config)
}

func openOn(t *testing.T, listener net.Listener, timeout time.Duration, config httpapi.Config) *testAPI {
	t.Helper()
	d := &testAPI{t: t, node: newFakeNode(t), transport: &http.Transport{DialContext: memnet.Dial}}
	config.Backend = d.node
	d.api = httpapi.New(config)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !httpapi.Owns(r) {
			t.Errorf("%s %s is not the API's", r.Method, r.URL)
		}
		counting := r.WithContext(r.Context()) // the server needs its own body afterwards
		counting.Body = counted{r.Body, &d.taken}
		d.api.ServeHTTP(w, counting)
	})
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	server.Config.MaxHeaderBytes = 512 << 10
	server.Config.ReadHeaderTimeout, server.Config.IdleTimeout = time.Minute, time.Minute
	server.Config.ReadTimeout, server.Config.WriteTimeout = timeout, timeout // the API sets its own
	server.Start()
	d.url = server.URL
	t.Cleanup(server.Close)
	t.Cleanup(d.api.Stop)
	return d
}

// answer is what came back.
type answer struct {
	status int
	header http.Header
	body   string
}

// ask sends a request; headers are names and values in turn. It fails the test if there is no answer.
func (d *testAPI) ask(method, target, body string, headers ...string) answer {
	d.t.Helper()
	return d.send(method, target, strings.NewReader(body), headers...)
}

func (d *testAPI) send(method, target string, body io.Reader, headers ...string) answer {
	d.t.Helper()
	r, err := http.NewRequestWithContext(d.t.Context(), method, d.url+target, body)
	if err != nil {
		d.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	response, err := (&http.Client{Transport: d.transport, CheckRedirect: func(*http.Request, []*http.Request) error {
		d.t.Errorf("%s %s was redirected", method, target)
		return http.ErrUseLastResponse
	}}).Do(r)
	if err != nil {
		d.t.Fatalf("%s %s: %v", method, target, err)
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		d.t.Fatalf("%s %s: %v", method, target, err)
	}
	return answer{response.StatusCode, response.Header, string(data)}
}
