package server_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/router/routertest"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// fakeBackend is one node of a fake cluster: it executes on the store, and redirects as a node would.
type fakeBackend struct {
	tracking *tracking.Table
	store    *kvtest.Store
	mu       sync.Mutex
	topo     *router.Topology
	// before, if set, runs before each batch, with its size.
	before func(ctx context.Context, calls int)
	// parks makes the next command wait for the end of its context, without a look at its keys.
	parks atomic.Bool
	// written, if set, is shown each write.
	written func(*command.Operation)
	// capacity, if set, is how many calls of a batch are answered. Later reads are postponed.
	capacity int
	info     []monitoring.InfoSection
	silent   katakv.NodeID                      // of which it hears nothing
	down     []katakv.ShardID                   // which take no writes
	index    atomic.Uint64                      // counts what Run executed
	spread   atomic.Uint64                      // counts transactions over several slots
	asked    atomic.Pointer[katakv.Consistency] // of the last batch
	worker   atomic.Bool                        // of the last batch
	hub      channels.Hub
}

func (b *fakeBackend) Tracking() *tracking.Table {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.tracking == nil {
		b.tracking = tracking.New(tracking.MaxKeys)
	}
	return b.tracking
}

func (b *fakeBackend) StartTracking(context.Context) {}

func (b *fakeBackend) Channels() *channels.Hub { return &b.hub }

func (b *fakeBackend) Publish(kind channels.Kind, channel, data []byte) int {
	return b.hub.Publish(kind, string(channel), data)
}

func (*fakeBackend) AwaitDelivery(context.Context, channels.Audience) {}

func (b *fakeBackend) Subscriptions(_ context.Context, kind channels.Kind, pattern []byte, _ [][]byte) map[string]int {
	return b.hub.Names(kind, pattern)
}

func (b *fakeBackend) Topology() *router.Topology {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.topo
}

func (b *fakeBackend) setTopology(t *router.Topology) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.topo = t
}

func (b *fakeBackend) suspect(node katakv.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.silent = node
}

func (*fakeBackend) IsReadOnlyScript(_ context.Context, op command.Operation) bool {
	return op.DeclaresNoWrites()
}

func (b *fakeBackend) Conflicts() []coordinator.Conflict {
	return []coordinator.Conflict{{DB: 3, Key: "hot", Count: 7}}
}

func (b *fakeBackend) Health() reactor.Health {
	b.mu.Lock()
	defer b.mu.Unlock()
	return reactor.Health{Map: b.topo.Map, Down: b.down}
}

func (b *fakeBackend) Info() []monitoring.InfoSection { return b.info }

func (b *fakeBackend) Peers() []clusterinfo.Peer {
	b.mu.Lock()
	defer b.mu.Unlock()
	return []clusterinfo.Peer{{Node: 2, Connected: true, QueuedBytes: 5, Suspected: b.silent == 2}, {Node: 3, Suspected: b.silent == 3}}
}

func (b *fakeBackend) AwaitEpoch(context.Context, katakv.Epoch) error { return nil }

func (b *fakeBackend) Change(_ context.Context, c placement.Change) error {
	call := router.Call{Operation: internode.ChangeMap(placement.EncodeChange(c))}
	if b.changeMap(&call); call.Reply.Err != nil {
		return call.Reply.Err
	}
	return nil
}

// changeMap takes the cluster map one step on, as the meta shard does.
func (b *fakeBackend) changeMap(call *router.Call) {
	change, err := placement.DecodeChange(call.Operation.Args[1])
	b.mu.Lock()
	defer b.mu.Unlock()
	next := b.topo.Map
	if err == nil {
		next, err = b.topo.Map.Apply(change)
	}
	switch {
	case errors.Is(err, placement.ErrNoChange):
	case err != nil:
		call.Reply = command.ErrorReply(katakv.Errorf(katakv.CodeInvalid, "%v", err))
		return
	default:
		b.topo = router.NewTopology(b.topo.Self, next, noLeader)
	}
	call.Reply = command.OKReply()
}

func (b *fakeBackend) Run(ctx context.Context, batch router.Batch) {
	b.worker.Store(batch.RetryWrites)
	sequence := pipeline.New(batch)
	for stage, more := sequence.Next(b.Topology()); more; stage, more = sequence.Next(b.Topology()) {
		b.runStage(ctx, stage)
	}
	routertest.DropAttachments(batch.Calls)
}

func (b *fakeBackend) runStage(ctx context.Context, batch router.Batch) {
	if batch.Meta {
		b.changeMap(&batch.Calls[0])
		return
	}
	if executor.Needed(&batch) {
		b.spread.Add(1)
		host := routertest.Host{Store: b.store, View: b.Topology()}
		host.NewExecutor().Submit(batch, func() {})
		host.Run()
		return
	}
	if batch.Atomic != nil {
		b.spread.Add(1)
		routertest.Execute(b.store, batch)
		return
	}
	b.Execute(ctx, batch.Mode, batch.Calls)
	for i := range batch.Calls {
		call := &batch.Calls[i]
		if call.Reply.Kind == command.ReplyError || call.Operation.NumKeys() == 0 {
			continue
		}
		topo := b.Topology()
		shard, _ := topo.ShardAt(call.Operation.Slot())
		call.Served = katakv.Served{Shard: shard.ID, Index: katakv.Index(b.index.Add(1)), Node: topo.Self, Level: batch.Read.Level}
		batch.Session.See(call.Served)
	}
	b.asked.Store(&batch.Read)
	batch.Journey.Record(0, journey.Step{Kind: journey.Received, Node: b.Topology().Self})
	batch.Journey.Record(7*time.Microsecond, journey.Step{
		Kind: journey.Durable, Role: journey.Leader, Margin: 1100 * time.Nanosecond, Node: 2, Shard: 4, Peer: 3, Term: 5, Index: 6,
	})
}

// StartBatch answers reads at once if it can. Writes run on another goroutine, and every other one is lone.
func (b *fakeBackend) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	execute = func() {
		b.Run(ctx, *batch)
		done()
	}
	switch writes := router.AnyWrites(batch.Calls); {
	case !writes && b.readsAtOnce(*batch):
		execute()
	case writes && b.index.Load()%2 == 0:
		go execute()
	default:
		return execute
	}
	return nil
}

// readsAtOnce is true for what this node leads, unless a test wants to see each batch.
func (b *fakeBackend) readsAtOnce(batch router.Batch) bool {
	if b.before != nil || batch.Atomic != nil || batch.Read != (katakv.Consistency{}) {
		return false
	}
	topo := b.Topology()
	for i := range batch.Calls {
		op := &batch.Calls[i].Operation
		if _, leader := topo.ShardAt(op.Slot()); op.Writes() || op.NumKeys() == 0 || leader != topo.Self {
			return false
		}
	}
	return true
}

func (b *fakeBackend) Execute(ctx context.Context, mode router.Mode, calls []router.Call) {
	if b.before != nil {
		b.before(ctx, len(calls))
	}
	parks := b.parks.Swap(false)
	if parks {
		<-ctx.Done()
		calls[0].Reply = command.Reply{Kind: command.ReplyNilArray}
		return
	}
	topo := b.Topology()
	for i := range calls {
		op := &calls[i].Operation
		if mode == router.Redirect && op.NumKeys() > 0 {
			at := op.Slot()
			if _, leader := topo.ShardAt(at); leader != topo.Self {
				calls[i].Reply = command.ErrorReply(&katakv.Error{Code: katakv.CodeMoved, Slot: at, Leader: leader})
				continue
			}
		}
		if b.written != nil && op.Writes() {
			b.written(op)
		}
		if b.capacity > 0 && i >= b.capacity && !op.Writes() {
			calls[i].Reply = command.ErrorReply(&katakv.Error{Code: katakv.CodeNoRoom})
			continue
		}
		calls[i].Reply, _, _ = b.store.Execute(op)
	}
}

// newStore returns empty data, in other shards than the map says, as after a split.
func newStore(t testing.TB) *kvtest.Store {
	return kvtest.New(t, fakeMap([]string{"any"}, 5).Shards)
}

// fakeMap is a cluster of nodes at addresses (cluster ports), with the given number of shards.
func fakeMap(addresses []string, shards int) *placement.Map {
	m := &placement.Map{
		Version: placement.MapVersion, Cluster: 7, Epoch: 3, FeatureLevel: katakv.MaxFeatureLevel,
		Settings: placement.Settings{Replicas: 3, MaxValueBytes: 1 << 20},
	}
	for i, address := range addresses {
		m.Nodes = append(m.Nodes, placement.Node{ID: katakv.NodeID(i + 1), Weight: 1, Addresses: placement.Addresses{
			Peer: "127.0.0.1:" + strconv.Itoa(17000+i), Cluster: address, HTTP: "127.0.0.1:8080",
		}})
	}
	m.Shards = append(m.Shards, placement.Shard{ID: katakv.MetaShard, Leader: 1})
	for i, r := range slot.Split(shards) {
		s := placement.Shard{ID: katakv.ShardID(i + 1), Slots: &r, Leader: katakv.NodeID(i%len(addresses) + 1)}
		for n := range addresses {
			s.Replicas = append(s.Replicas, placement.Replica{
				ID: katakv.ReplicaID(i*10 + n + 1), Node: katakv.NodeID(n + 1),
			})
		}
		m.Shards = append(m.Shards, s)
	}
	return m
}

// noLeader leaves the map's own leaders in place.
func noLeader(katakv.ShardID) katakv.NodeID { return 0 }

// fakeNode is one server with its backend.
type fakeNode struct {
	*server.Server
	backend *fakeBackend
}

func (n fakeNode) address() string { return n.Addr().String() }

func listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// startNode starts one node on which change may change the config; alone in its cluster, with 8 shards.
func startNode(t testing.TB, mode router.Mode, change func(*server.Config, *fakeBackend)) fakeNode {
	t.Helper()
	return startNodeOn(t, listen(t), mode, change)
}

// startNodeOn is startNode on a given listener.
func startNodeOn(t testing.TB, l net.Listener, mode router.Mode, change func(*server.Config, *fakeBackend)) fakeNode {
	t.Helper()
	b := &fakeBackend{store: newStore(t)}
	b.topo = router.NewTopology(1, fakeMap([]string{l.Addr().String()}, 8), noLeader)
	config := server.Config{
		Listener: l, Mode: mode, Backend: b, Logger: slog.New(slog.DiscardHandler), Version: "test",
	}
	if change != nil {
		change(&config, b)
	}
	n := fakeNode{Server: server.New(config), backend: b}
	n.Start()
	t.Cleanup(n.Stop)
	return n
}

// startCluster starts three nodes over one store, with the given number of shards.
func startCluster(t testing.TB, mode router.Mode, shards int) []fakeNode {
	t.Helper()
	listeners := []net.Listener{listen(t), listen(t), listen(t)}
	var addresses []string
	for _, l := range listeners {
		addresses = append(addresses, l.Addr().String())
	}
	m := fakeMap(addresses, shards)
	store := newStore(t)
	var nodes []fakeNode
	for i, l := range listeners {
		b := &fakeBackend{store: store, topo: router.NewTopology(katakv.NodeID(i+1), m, noLeader)}
		n := fakeNode{backend: b, Server: server.New(server.Config{
			Listener: l, Mode: mode, Backend: b, Logger: slog.New(slog.DiscardHandler), Version: "test",
		})}
		n.Start()
		t.Cleanup(n.Stop)
		nodes = append(nodes, n)
	}
	return nodes
}

// dial connects a raw client whose reads fail rather than hang.
func dial(t testing.TB, address string) net.Conn {
	t.Helper()
	c, err := memnet.Dial(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	return c
}

// encode writes one command as an array of bulk strings.
func encode(args ...string) string {
	out := fmt.Sprintf("*%d\r\n", len(args))
	for _, arg := range args {
		out += fmt.Sprintf("$%d\r\n%s\r\n", len(arg), arg)
	}
	return out
}

// runLater is StartBatch for a backend that leaves everything to its Run.
func runLater(ctx context.Context, b server.Backend, batch router.Batch, done func()) (execute func()) {
	return func() {
		b.Run(ctx, batch)
		done()
	}
}
