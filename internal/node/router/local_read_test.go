package router_test

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

// leaseFixture is a single node, with two shards and their read leases.
type leaseFixture struct {
	leases   map[katakv.ShardID]*replica.ReadLease
	engine   engine.Engine
	topology *router.Topology
	core     *core.Core
	now      replica.Time
}

func (d *leaseFixture) Put(shard katakv.ShardID, t *replica.ReadLease)    { d.leases[shard] = t }
func (d *leaseFixture) ReadLease(shard katakv.ShardID) *replica.ReadLease { return d.leases[shard] }
func (d *leaseFixture) begin(r *router.LocalRead, b *router.Batch) bool {
	return r.Begin(b, d.topology, d, 1, nil)
}
func (d *leaseFixture) at(shard katakv.ShardID) katakv.Index { return d.leases[shard].Applied() }
func (d *leaseFixture) reads(r *router.LocalRead, b *router.Batch) (ok bool) {
	return d.begin(r, b) && d.ends(r)
}

func (d *leaseFixture) ends(r *router.LocalRead) bool {
	r.Read(d.engine, d.now)
	return r.End(d.topology.Self, d)
}

func newLeaseFixture(t *testing.T) *leaseFixture {
	t.Helper()
	m, err := placement.Bootstrap(1, []placement.Node{{Weight: 1, FeatureLevel: katakv.MaxFeatureLevel, Addresses: placement.Addresses{
		Peer: "10.0.0.1:1", Cluster: "10.0.0.1:2", Plain: "10.0.0.1:3", HTTP: "10.0.0.1:4",
	}}}, 2, placement.Settings{Replicas: 1, MaxValueBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	d := &leaseFixture{leases: make(map[katakv.ShardID]*replica.ReadLease), engine: engine.NewMemory()}
	d.topology = router.NewTopology(m.Nodes[0].ID, m, func(katakv.ShardID) katakv.NodeID { return m.Nodes[0].ID })
	if err := inventory.WriteInitialState(d.engine, m.Nodes[0].ID, m); err != nil {
		t.Fatal(err)
	}
	c := core.New(core.Config{Self: m.Nodes[0].ID, Engine: d.engine, Leases: true, ReadLeases: d})
	var shards []katakv.ShardID
	for i := range m.Shards {
		shards = append(shards, m.Shards[i].ID)
	}
	if err := c.AddReplicas(shards, nil); err != nil {
		t.Fatal(err)
	}
	c.SetMap(m)
	d.core = c
	d.pass(t)
	if d.leases[1] == nil || d.leases[2] == nil {
		t.Fatal("no read leases")
	}
	return d
}

// pass lets the node's core go on for a while.
func (d *leaseFixture) pass(t *testing.T) {
	t.Helper()
	for range 50 {
		d.core.Tick()
		for d.core.HasWork() {
			fx, err := d.core.Pass()
			if err != nil {
				t.Fatal(err)
			}
			d.core.LogDurable(fx.LogSeq)
		}
	}
}

// A read under a read lease does not show a key that has expired since the last entry, which only its leader can tell for all.
func TestReadLeasesOfKeysThatExpire(t *testing.T) {
	const noon, ttl = 1_775_000_000_000, 5000
	d := newLeaseFixture(t)
	d.now = replica.Time{Monotonic: 1, Wall: noon}
	d.core.SetTime(d.now)
	shard, _ := d.topology.ShardAt(slot.Of([]byte("k")))
	d.core.Submit(&replica.Request{Shard: shard.ID, Operations: []command.Operation{
		command.New("set", []byte("k"), []byte("v")), command.New("pexpire", []byte("k"), []byte(strconv.Itoa(ttl))),
	}})
	d.pass(t)
	for _, tt := range []struct {
		after int64
		reads bool
		ttl   int64
	}{{0, true, ttl}, {ttl - 1, true, 1}, {ttl, false, 0}, {time.Hour.Milliseconds(), false, 0}} {
		d.now = replica.Time{Monotonic: time.Duration(tt.after)*time.Millisecond + 1, Wall: noon + tt.after}
		b := gets("k", "k")
		b.Calls[1].Operation = command.New("pttl", []byte("k"))
		if reads := d.reads(new(router.LocalRead), b); reads != tt.reads || reads && b.Calls[1].Reply.Int != tt.ttl {
			t.Errorf("after %d ms: read %v, and %d ms are left; want %v, %d", tt.after, reads, b.Calls[1].Reply.Int, tt.reads, tt.ttl)
		}
	}
}

func gets(keys ...string) *router.Batch {
	b := &router.Batch{}
	for _, k := range keys {
		b.Calls = append(b.Calls, router.Call{Operation: get([]byte(k))})
	}
	return b
}

func TestReadingAnswersWithReadLeases(t *testing.T) {
	d := newLeaseFixture(t)
	var r router.LocalRead
	seen := &session.Session{}
	b := gets("a", "b", "c", "d")
	b.Session = seen
	if !d.reads(&r, b) {
		t.Fatal("not answered")
	}
	for i := range b.Calls {
		got := b.Calls[i].Served
		want := katakv.Served{Shard: got.Shard, Index: d.at(got.Shard), Node: d.topology.Self, Level: katakv.LevelStrong}
		if got != want || b.Calls[i].Reply.Kind != command.ReplyNil {
			t.Errorf("%d: got %+v, %+v; want %+v", i, got, b.Calls[i].Reply, want)
		}
		if index, _ := seen.Seen(got.Shard); index != want.Index {
			t.Errorf("the session has seen %d of %v, want %d", index, got.Shard, want.Index)
		}
	}
}

func TestReadingLeavesTheRestToTheRouter(t *testing.T) {
	d := newLeaseFixture(t)
	for name, change := range map[string]func(*router.Batch){
		"a write":      func(b *router.Batch) { b.Calls[1].Operation = command.New("del", []byte("b")) },
		"two shards":   func(b *router.Batch) { b.Calls[0].Operation = mgets("a", "b", "c", "d") },
		"a level":      func(b *router.Batch) { b.Read.Level = katakv.LevelEventual },
		"any replica":  func(b *router.Batch) { b.Read.Replica = true },
		"a journey":    func(b *router.Batch) { b.Journey = journey.New() },
		"a map change": func(b *router.Batch) { b.Meta = true },
	} {
		b := gets("a", "b")
		change(b)
		if d.begin(new(router.LocalRead), b) {
			t.Errorf("%s: answered under read leases", name)
		}
	}
	var r router.LocalRead
	if r.Begin(gets("a"), d.topology, d, math.MaxInt64, nil) {
		t.Error("begun when the lease is over")
	}
	shard, _ := d.topology.ShardAt(0)
	delete(d.leases, shard.ID)
	if d.begin(&r, gets("a", "b", "c", "d")) {
		t.Error("begun without a read lease of one of the shards")
	}
}

func mgets(keys ...string) command.Operation {
	args := make([][]byte, len(keys))
	for i, k := range keys {
		args[i] = []byte(k)
	}
	return command.New("mget", args...)
}

func TestReadingEndsOnlyWithTheSameReadLeases(t *testing.T) {
	d := newLeaseFixture(t)
	var r router.LocalRead
	b := gets("a", "b", "c", "d")
	if !d.begin(&r, b) {
		t.Fatal("not begun")
	}
	for shard, lease := range d.leases {
		again := *lease
		d.leases[shard] = &again // another one, which tells the same
	}
	if d.ends(&r) || b.Calls[0].Served != (katakv.Served{}) {
		t.Error("answered although the read leases were replaced meanwhile")
	}
	if !d.reads(&r, b) {
		t.Error("not answered at the second try")
	}
}

func TestReadingAnswersForwards(t *testing.T) {
	d := newLeaseFixture(t)
	op := get([]byte("a"))
	shard, _ := d.topology.ShardAt(op.Slot())
	f := &wire.Forward{ID: 7, Shard: shard.ID, Operations: []command.Operation{op, op}}
	b := router.ForwardedReads(f)
	if b == nil || !d.reads(new(router.LocalRead), b) {
		t.Fatal("not read")
	}
	frame, ok := router.AnswerForward(3, f, b)
	if !ok || frame.To != 3 {
		t.Fatalf("got %+v, %v; want an answer to node 3", frame, ok)
	}
	answer := frame.Message.(*wire.ForwardReply)
	if answer.ID != 7 || answer.Index != d.at(shard.ID) || answer.Err != nil || len(answer.Replies) != 2 || answer.Replies[1].Kind != command.ReplyNil {
		t.Errorf("got %+v", answer)
	}
	f.Shard = 3 - f.Shard
	if _, ok := router.AnswerForward(3, f, b); ok {
		t.Error("answered although the peer has asked another shard")
	}
	for name, f := range map[string]*wire.Forward{
		"a write":     {Operations: []command.Operation{op, command.New("del", []byte("a"))}},
		"a level":     {Operations: []command.Operation{op}, Read: katakv.Consistency{Level: katakv.LevelSession}},
		"any replica": {Operations: []command.Operation{op}, Read: katakv.Consistency{Replica: true}},
		"a journey":   {Operations: []command.Operation{op}, Journey: true},
	} {
		if router.ForwardedReads(f) != nil {
			t.Errorf("%s: not left to the router", name)
		}
	}
}

// TestReadingsDrawAnew asks for random members while nothing is written and time stands still.
func TestReadingsDrawAnew(t *testing.T) {
	d := newLeaseFixture(t)
	d.now = replica.Time{Monotonic: 1, Wall: 1_775_000_000_000}
	d.core.SetTime(d.now)
	shard, _ := d.topology.ShardAt(slot.Of([]byte("k")))
	d.core.Submit(&replica.Request{Shard: shard.ID, Operations: []command.Operation{
		command.New("zadd", []byte("k"), []byte("1"), []byte("a"), []byte("2"), []byte("b"), []byte("3"), []byte("c")),
	}})
	d.pass(t)
	var again router.LocalRead
	for name, reading := range map[string]func(n int) *router.LocalRead{
		"one reader":       func(int) *router.LocalRead { return &again },
		"many new readers": func(n int) *router.LocalRead { return router.NewLocalRead(uint64(n)) },
	} {
		drawn := make(map[string]int)
		for n := range 100 {
			b := &router.Batch{Calls: []router.Call{{Operation: command.New("zrandmember", []byte("k"))}}}
			if !d.reads(reading(n), b) {
				t.Fatal("not answered")
			}
			drawn[string(b.Calls[0].Reply.Bulk)]++
		}
		if len(drawn) != 3 || drawn["a"] > 70 || drawn["b"] > 70 || drawn["c"] > 70 {
			t.Errorf("%s: got %v", name, drawn)
		}
	}
}
