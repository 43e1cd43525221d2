package admin_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// fakeBackend is a node of a cluster, or one that waits for one when its map is nil.
type fakeBackend struct {
	clusterMap *placement.Map
	down       []katakv.ShardID
	silent     []katakv.NodeID
	lagging    []wire.Lagging
	locked     []wire.Locked
	sumErr     error
	traffic    admin.Traffic
	survey     usage.Survey
	report     internode.AuditReport
	summing    chan struct{}      // Checksums sends on it, then waits for a receive; nil for neither
	meanwhile  []placement.Change // what else changes the cluster before the next Change does
}

func (b *fakeBackend) Health() reactor.Health {
	return reactor.Health{Map: b.clusterMap, Down: b.down, Leaderless: b.down, Suspects: b.silent, Lagging: b.lagging, Locked: b.locked}
}

func (*fakeBackend) ExpectedPeers() []string { return nil }

func (*fakeBackend) SyncView() adminapi.SyncView { return adminapi.SyncView{Mode: "always"} }

func (b *fakeBackend) Readiness() error {
	health := b.Health()
	return health.NodeProblem(b.Topology().Self)
}

func (b *fakeBackend) Topology() *router.Topology {
	return router.NewTopology(2, b.clusterMap, func(s katakv.ShardID) katakv.NodeID {
		if s == 1 {
			return 3
		}
		return 0 // the topology shows the preferred one
	})
}

func (b *fakeBackend) Survey() usage.Survey { return b.survey }

func (b *fakeBackend) AwaitEpoch(context.Context, katakv.Epoch) error { return nil }

func (b *fakeBackend) Change(_ context.Context, c placement.Change) error {
	changes := append(b.meanwhile, c)
	b.meanwhile = nil
	for _, c := range changes {
		next, err := b.clusterMap.Apply(c)
		if err != nil {
			return katakv.Errorf(katakv.CodeInvalid, "%v", err)
		}
		b.clusterMap = next
	}
	return nil
}

func (b *fakeBackend) Replicas() []core.Status {
	return []core.Status{{Shard: 1, Replica: 5, Term: 7, Leader: 5, Leads: true, Applied: 99}, {Shard: 2, Replica: 8, Term: 3}}
}

func (b *fakeBackend) NodeInfo() adminapi.NodeInfo {
	return adminapi.NodeInfo{ID: 2, Cluster: "00000000000000aa", Version: "test", Data: adminapi.DataInfo{Path: "/data", Bytes: 4096}}
}

func (b *fakeBackend) VersionOf(id katakv.NodeID) string {
	return map[katakv.NodeID]string{1: "1.2.3", 2: "test"}[id]
}

func (b *fakeBackend) ClockStepsOf(katakv.NodeID) (held, recent time.Duration) { return 0, 0 }

func (b *fakeBackend) ClockOffsetOf(katakv.NodeID) time.Duration { return 0 }

func (b *fakeBackend) IndexBuildsOf(katakv.NodeID) (count, percent int) { return 0, 0 }

func (b *fakeBackend) ImportIndexes(context.Context, []definitions.Exported) *katakv.Error {
	return nil
}

func (b *fakeBackend) RefusalsOf(katakv.NodeID) []string { return nil }

func (b *fakeBackend) FullDatabasesOf(katakv.NodeID) []int { return nil }

func (b *fakeBackend) CertificateExpiryOf(katakv.NodeID) time.Time { return time.Time{} }

func (b *fakeBackend) Checksums() ([]adminapi.Checksum, error) {
	if b.summing != nil {
		b.summing <- struct{}{}
		<-b.summing
	}
	return []adminapi.Checksum{{Shard: 1, Replica: 5, Applied: 99, Checksum: "00000000000000ff"}}, b.sumErr
}

func (b *fakeBackend) Audit(katakv.ShardID) (katakv.Index, error) { return b.report.Index, b.sumErr }

func (b *fakeBackend) AuditReport(katakv.ShardID) (internode.AuditReport, error) {
	return b.report, b.sumErr
}

func (b *fakeBackend) TakeSnapshot(context.Context) (internode.SnapshotID, []consistentcut.Pinned, error) {
	return 7, []consistentcut.Pinned{{Position: consistentcut.Position{Shard: 1, Index: 20}, Node: 1}}, nil
}

func (b *fakeBackend) SendChanges(_ context.Context, request *standby.Request, w io.Writer) error {
	_, err := fmt.Fprintf(w, "changes %+v", request.Denied)
	return err
}

func (b *fakeBackend) Replicator() *link.Replicator {
	return link.New(link.Config{Node: rolelessNode{}})
}

// rolelessNode refuses all reads, so its role cannot be read or changed.
type rolelessNode struct{ link.Node }

var errNoRole = katakv.Errorf(katakv.CodeInvalid, "this node has no role") // other codes are retried

func (rolelessNode) CurrentMap(context.Context) (*placement.Map, error) {
	return nil, errNoRole
}

func (rolelessNode) Ask(_ context.Context, operations []command.Operation) []command.Reply {
	return slices.Repeat([]command.Reply{command.ErrorReply(errNoRole)}, len(operations))
}

func (rolelessNode) Map() *placement.Map { return &placement.Map{} }

func (b *fakeBackend) SendCopy(_ context.Context, request *standby.Request, w io.Writer) error {
	_, err := fmt.Fprintf(w, "copy %d", request.Slot)
	return err
}

func (b *fakeBackend) SendSnapshot(_ context.Context, request backup.SnapshotRequest, w io.Writer) error {
	_, err := io.WriteString(w, "without functions: "+request.WithoutFunctions)
	return err
}

func (b *fakeBackend) Backup(_ context.Context, _ []katakv.ShardID, _ int, w io.Writer) error {
	if _, err := io.WriteString(w, "first chunk"); err != nil {
		return err
	}
	return b.sumErr
}

func (b *fakeBackend) Run(ctx context.Context, batch router.Batch) { fakeData{}.Run(ctx, batch) }

func (b *fakeBackend) Traffic() admin.Traffic { return b.traffic }

func (b *fakeBackend) Metrics() []admin.Metric {
	return []admin.Metric{
		{Name: "katakv_log_syncs_total", Help: "Syncs.", Counter: true, Labels: []string{"core", "0"}, Value: 12},
		{Name: "katakv_log_syncs_total", Help: "Syncs.", Counter: true, Labels: []string{"core", "1"}, Value: 13},
		{Name: "katakv_gap_seconds", Help: "Gaps.", Labels: []string{"peer", "2"}, Histogram: &admin.Histogram{
			Count: 3, Sum: 0.75, Buckets: map[float64]uint64{0.05: 1, 0.24: 2},
		}},
	}
}

func testMap(t *testing.T) *placement.Map {
	t.Helper()
	nodes := make([]placement.Node, 3)
	for i := range nodes {
		nodes[i].FeatureLevel = katakv.MinFeatureLevel
		nodes[i].Addresses = placement.Addresses{
			Peer: fmt.Sprintf("h:%d", 10+i), Cluster: fmt.Sprintf("h:%d", 20+i), Plain: fmt.Sprintf("h:%d", 30+i), HTTP: fmt.Sprintf("h:%d", 40+i),
		}
	}
	m, err := placement.Bootstrap(0xaa, nodes, 2, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// fakeData is the data of a node that has none.
type fakeData struct{ admin.Backend }

func (fakeData) Run(_ context.Context, batch router.Batch) {
	calls := batch.Calls
	for i := range calls {
		calls[i].Reply = command.ErrorReply(katakv.Errorf(katakv.CodeClusterDown, "no data here"))
	}
}

func kvOf(b admin.Backend) http.Handler { return httpapi.New(httpapi.Config{Backend: fakeData{b}}) }

// served is how many connections the servers of tests serve at a time.
const served = 64

// serve starts a server and returns its address.
func serve(t *testing.T, backend admin.Backend) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := admin.New(admin.Config{Listener: l, Backend: backend, KV: kvOf(backend), OwnConnections: served, Logger: slog.New(slog.DiscardHandler)})
	s.Start()
	t.Cleanup(s.Stop)
	return l.Addr().String()
}

func request(t *testing.T, method, address, path string) (int, string) {
	t.Helper()
	response, body := send(t, method, "http://"+address+path, nil)
	if path != "/metrics" && response.Header.Get("Content-Type") != "application/json" {
		t.Errorf("%s %s: content type %q", method, path, response.Header.Get("Content-Type"))
	}
	return response.StatusCode, body
}

func TestAnswers(t *testing.T) {
	member := serve(t, &fakeBackend{clusterMap: testMap(t)})
	lame := serve(t, &fakeBackend{clusterMap: testMap(t), down: []katakv.ShardID{2}, sumErr: errors.New("disk gone")})
	waiting := serve(t, &fakeBackend{})
	tests := []struct {
		address, method, path string
		status                int
		want                  string // pattern in the body
	}{
		{member, "GET", "/healthz", 200, `"ok"`},
		{waiting, "GET", "/healthz", 200, `"ok"`},
		{member, "GET", "/readyz", 200, `"ready"`},
		{lame, "GET", "/readyz", 503, `1 of this node's shards have no leader yet: s2`},
		{waiting, "GET", "/readyz", 503, `not part of a cluster yet`},
		{member, "GET", "/v1/node", 200, `"bytes": 4096`},
		{member, "GET", "/v1/replicas", 200, `"applied": 99`},
		{member, "GET", "/v1/checksums", 200, `"00000000000000ff"`},
		{lame, "GET", "/v1/checksums", 500, `disk gone`},
		{member, "GET", "/v1/audit?shard=1", 200, `"index": 0,\s*"complete": true`},
		{member, "GET", "/v1/audit", 400, `the parameter shard is missing or invalid`},
		{member, "POST", "/v1/cluster/audit?shard=77", 400, `the parameter shard is missing or invalid`},
		{lame, "POST", "/v1/cluster/audit?shard=1", 500, `disk gone`},
		{waiting, "GET", "/v1/audit?shard=1", 503, `"loading"`},
		{lame, "GET", "/v1/cluster", 200, `"ready": false,\s*"problem": "1 of 3 shards take no writes: s2"`},
		{waiting, "GET", "/v1/cluster", 503, `"loading"`},
		{member, "GET", "/v1/cluster", 200, `"version": "1.2.3",\s*"featureLevel": 16`},
		{member, "GET", "/nowhere", 404, `"not-found"`},
		{member, "GET", "/v1/kv/k", 503, `"cluster-down","message":"no data here","outcome":"not-applied"`},
		{member, "GET", "/v1/kv//../k", 503, `"cluster-down"`},
		{member, "GET", "/v1/kvx", 404, `"not-found"`},
		{member, "POST", "/v1/cluster", 405, `use GET`},
		{member, "DELETE", "/metrics", 405, `use GET`},
		{member, "GET", "/metrics", 200, `katakv_log_syncs_total\{core="1"\} 13`},
		{member, "GET", "/metrics", 200, `# TYPE katakv_log_syncs_total counter`},
		{member, "GET", "/metrics", 200, `katakv_gap_seconds_bucket\{peer="2",le="0.24"\} 2`},
		{member, "GET", "/metrics", 200, `katakv_gap_seconds_bucket\{peer="2",le="\+Inf"\} 3`},
		{member, "GET", "/metrics", 200, `katakv_replica_applied_index\{shard="1"\} 99`},
		{member, "GET", "/metrics", 200, `katakv_shards_led 1\n`},
		{member, "GET", "/metrics", 200, `katakv_replicas_without_leader 1\n`},
		{lame, "GET", "/metrics", 200, `katakv_ready 0\n`},
		{lame, "GET", "/metrics", 200, `katakv_shards_down 1\n`},
		{waiting, "GET", "/metrics", 200, `katakv_node_info`},
	}
	for _, test := range tests {
		status, body := request(t, test.method, test.address, test.path)
		if status != test.status || !regexp.MustCompile(test.want).MatchString(body) {
			t.Errorf("%s %s: got %d %s, want %d and %q", test.method, test.path, status, body, test.status, test.want)
		}
	}
}

// TestMalformedRequests sends what net/http refuses before a handler sees it, first and after a request that was
// served.
func TestMalformedRequests(t *testing.T) {
	address := serve(t, &fakeBackend{clusterMap: testMap(t)})
	const good = "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"
	for malformed, want := range map[string]string{
		"GET /v1/kv/100% HTTP/1.1\r\nHost: x\r\n\r\n":                                       `400 invalid encode % as %25`,
		"GET /v1/kv/a b HTTP/1.1\r\nHost: x\r\n\r\n":                                        `400 invalid a space as %20`,
		"GET /v1/kv/a HTTP/1.1\r\n\r\n":                                                     `400 invalid Host header`,
		"GET /v1/kv/a HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 1<<20) + "\r\n\r\n": `431 too-large larger than`,
		"PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip\r\n\r\n":               `501 unsupported Transfer-Encoding`,
	} {
		for _, before := range []string{"", good} {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			go func() { _, _ = io.WriteString(conn, before+malformed) }() // it may be closed before all is sent
			reader := bufio.NewReader(conn)
			if before != "" {
				if _, err := answerFrom(reader); err != nil {
					t.Fatal(err)
				}
			}
			got, err := answerFrom(reader)
			if words := strings.SplitN(want, " ", 3); err != nil || !strings.HasPrefix(got, words[0]+" "+words[1]) || !strings.Contains(got, words[2]) {
				t.Errorf("%.40q: got %s, %v, want %s", malformed, got, err, want)
			}
			_ = conn.Close()
		}
	}
}

// answerFrom reads an answer as problemIn tells it.
func answerFrom(r *bufio.Reader) (string, error) {
	response, err := http.ReadResponse(r, nil)
	if err != nil {
		return "", err
	}
	return problemIn(response)
}

// problemIn returns an answer's status, code and message.
func problemIn(response *http.Response) (string, error) {
	defer response.Body.Close()
	var problem httpapi.Problem
	if err := json.NewDecoder(response.Body).Decode(&problem); err != nil {
		return "", err
	}
	return fmt.Sprint(response.StatusCode, " ", problem.Code, " ", problem.Message), nil
}

func TestClusterView(t *testing.T) {
	m := testMap(t)
	address := serve(t, &fakeBackend{
		clusterMap: m, silent: []katakv.NodeID{3}, lagging: []wire.Lagging{{Shard: 1, Node: 1}, {Shard: 2, Node: 1}},
		locked: []wire.Locked{{Shard: 1, Since: 1_800_000_000_000}},
		survey: usage.Survey{NearlyFull: []katakv.NodeID{1}},
	})
	var view adminapi.ClusterView
	if err := adminapi.Fetch(t.Context(), address, "/v1/cluster", &view); err != nil {
		t.Fatal(err)
	}
	if view.Cluster != "00000000000000aa" || view.Self != 2 || !view.Ready || view.Settings.Replicas != 3 || len(view.Shards) != 3 {
		t.Errorf("got %+v", view)
	}
	if s := view.Shards[1]; s.Leader != 3 || *s.Slots != *m.Shards[1].Slots || s.PreferredLeader != m.Shards[1].Leader {
		t.Errorf("shard 1: got %+v, want the map's %+v led by node 3", s, m.Shards[1])
	}
	if since := view.Shards[1].LockedSince; since.Unix() != 1_800_000_000 || !view.Shards[0].LockedSince.IsZero() {
		t.Errorf("locked since %v", since)
	}
	leads := 0
	for _, n := range view.Nodes {
		leads += n.Leads
		if n.Replicas != 3 || n.Addresses != m.Node(n.ID).Addresses || n.Silent != (n.ID == 3) || n.DiskNearlyFull != (n.ID == 1) || (n.Lagging == 2) != (n.ID == 1) {
			t.Errorf("node %+v, want 3 replicas, the map's addresses, the third one silent, and the first with a disk nearly full and two replicas that lag", n)
		}
	}
	if leads != 3 {
		t.Errorf("%d shards are led, want 3", leads)
	}
}

func TestFetchTellsWhatIsWrong(t *testing.T) {
	address := serve(t, &fakeBackend{})
	var view adminapi.ClusterView
	err := adminapi.Fetch(t.Context(), address, "/v1/cluster", &view)
	if err == nil || !strings.Contains(err.Error(), "katakv cluster create") {
		t.Errorf("got %v, want what to do", err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody := l.Addr().String()
	_ = l.Close()
	err = adminapi.Fetch(t.Context(), nobody, "/v1/cluster", &view)
	if err == nil || !strings.Contains(err.Error(), "refused") || strings.Count(err.Error(), "/v1/cluster") != 1 {
		t.Errorf("got %v, want one mention of the address and that it refused", err)
	}
}

func TestChecksumsAreComputedOnceAtATime(t *testing.T) {
	backend := &fakeBackend{clusterMap: testMap(t), summing: make(chan struct{})}
	address := serve(t, backend)
	first := make(chan error, 1)
	go func() {
		var into json.RawMessage
		first <- adminapi.Fetch(t.Context(), address, "/v1/checksums", &into)
	}()
	<-backend.summing
	if status, body := request(t, "GET", address, "/v1/checksums"); status != 503 || !strings.Contains(body, "try-again") {
		t.Errorf("a second request: got %d %s", status, body)
	}
	backend.summing <- struct{}{}
	if err := <-first; err != nil {
		t.Errorf("the first request: %v", err)
	}
}

func TestStopWithoutStart(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := admin.New(admin.Config{Listener: l, Backend: &fakeBackend{}, KV: kvOf(&fakeBackend{}), Logger: slog.New(slog.DiscardHandler)})
	s.Stop()
	s.Stop()
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the listener is not closed: %v", err)
	}
}
