package standby_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// cluster has real shard states in memory, without Raft. It can be a primary or a standby.
type cluster struct {
	t      *testing.T
	m      *placement.Map
	engine *engine.Memory
	writer *kv.Writer
	shards []*kv.ShardState
	now    int64 // ms
	// contents has the data at each cut, by its time.
	contents map[int64]string
}

func newCluster(t *testing.T, id katakv.ClusterID, shards int) *cluster {
	t.Helper()
	node := placement.Node{ID: 1, Weight: 1, Addresses: placement.Addresses{
		Peer: "a:1", Cluster: "a:2", Plain: "a:3", HTTP: "a:4",
	}, FeatureLevel: katakv.MaxFeatureLevel}
	m, err := placement.Bootstrap(id, []placement.Node{node}, shards,
		placement.Settings{Replicas: 1, MaxValueBytes: katakv.DefaultMaxValueBytes})
	must(t, err)
	m.FeatureLevel, m.Settings.Feed = katakv.MaxFeatureLevel, true
	c := &cluster{t: t, m: m, engine: engine.NewMemory(), now: 1e12, contents: map[int64]string{}}
	c.writer = kv.NewWriter(c.engine)
	for _, s := range m.Shards[1:] {
		b := c.engine.NewBatch()
		layout.WriteMeta(b, s.ID, &layout.Meta{
			Replica: 1, Slots: s.Slots, Applied: 10, AppliedTerm: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}},
		})
		must(t, c.engine.Commit(b))
		c.open(s.ID)
	}
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) open(id katakv.ShardID) {
	s, err := kv.Open(c.engine, id)
	must(c.t, err)
	c.shards = append(c.shards, s)
	c.apply(s, history.TimelineEntry(s.Meta().Slots, katakv.TimelineID(c.m.Cluster)*100+katakv.TimelineID(id), 1))
}

func (c *cluster) apply(s *kv.ShardState, entry []byte) {
	_, err := c.writer.Apply(s, s.Meta().Applied+1, 1, entry)
	must(c.t, errors.Join(err, c.writer.Commit()))
}

func (c *cluster) shardAt(at katakv.Slot) *kv.ShardState {
	return c.shards[slices.IndexFunc(c.shards, func(s *kv.ShardState) bool { return s.Meta().Slots.Contains(at) })]
}

func (c *cluster) split(at katakv.Slot) {
	if s := c.shardAt(at); s.Meta().Slots.First < at {
		split := layout.Split{Child: katakv.ShardID(len(c.shards) + 1), At: at, Replicas: []layout.SplitReplica{{Parent: 1, Child: 1}}}
		c.apply(s, split.Entry(s.Meta().Slots))
		c.open(split.Child)
	}
}

// trim deletes the history of the shard with a slot.
func (c *cluster) trim(at katakv.Slot) {
	s := c.shardAt(at)
	c.apply(s, history.ControlEntry(s.Meta().Slots, s.Meta().Applied+1, 1))
}

// write executes operations of one shard as one entry, which also deletes what has expired.
func (c *cluster) write(s *kv.ShardState, ops ...command.Operation) []command.Reply {
	e := kv.NewEvaluator(c.engine, s)
	must(c.t, e.Expiry().Search(c.engine, c.now))
	e.Begin(s.Meta().Applied+1, layout.Stamp{Clock: c.now, Time: c.now})
	result, err := e.Execute(ops, kv.Options{})
	replies := result.Replies
	must(c.t, err)
	entry, err := e.Entry()
	if must(c.t, err); entry != nil {
		c.apply(s, entry)
	}
	return replies
}

func (c *cluster) sweep() {
	for _, s := range c.shards {
		c.write(s)
	}
}

// execute passes an operation through its wire form, and executes it.
func (c *cluster) execute(op command.Operation) consistentcut.Answer {
	op, _, err := command.DecodeOperation(command.AppendOperation(nil, &op))
	must(c.t, err)
	var s *kv.ShardState
	if op.NamesShard() {
		s = c.shards[op.Shard()-1]
	} else {
		s = c.shardAt(op.Slot())
	}
	if op.Writes() {
		return consistentcut.Answer{Reply: c.write(s, op)[0]}
	}
	return consistentcut.Answer{Reply: s.Read(c.engine, &op), Index: s.Meta().Applied}
}

func operation(database uint8, name string, args ...any) command.Operation {
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = fmt.Append(nil, arg)
	}
	op := command.New(name, words...)
	op.DB = database
	return op
}

func (c *cluster) do(name string, args ...any) command.Reply {
	return c.execute(operation(0, name, args...)).Reply
}

// content describes all stored records with their subkeys, including expired ones, but not the replication state.
func (c *cluster) content() string {
	patches, _, err := logical.CopyPatches(c.engine, slot.Range{Last: katakv.SlotCount - 1}, nil, 1<<30)
	must(c.t, err)
	var text strings.Builder
	for i := range patches {
		if p := &patches[i]; p.DB != slot.Followed {
			fmt.Fprintf(&text, "%d %q %v %d %x\n", p.DB, p.Key, p.Type, p.Size, crc32.ChecksumIEEE(p.Append(nil)))
		}
	}
	return text.String()
}

// asSource is the cluster as a [standby.Source].
type asSource struct {
	*cluster
	// between is called before each read, as clients keep writing.
	between func()
}

func (s asSource) Map() *placement.Map { return s.m }

func (s asSource) Ask(ops []command.Operation) (answers []consistentcut.Answer) {
	for _, op := range ops {
		s.between()
		answers = append(answers, s.execute(op))
	}
	return answers
}

func (s asSource) Cut() (consistentcut.Cut, error) {
	s.now++
	s.contents[s.now] = s.content()
	cut := consistentcut.Cut{Time: time.UnixMilli(s.now)}
	for _, shard := range s.shards {
		cut.Shards = append(cut.Shards, consistentcut.Position{Shard: shard.Shard(), Index: shard.Meta().Applied, Slots: *shard.Meta().Slots})
	}
	return cut, nil
}

// pair is a primary and its standby. It is the [standby.Primary] and the [standby.Cluster] of its appliers.
type pair struct {
	t                *testing.T
	primary, standby *cluster
	link             standby.Link
	applier          *standby.Applier
	denied           standby.Denied
	sent             int // bytes

	// The hooks are called before each read of the primary, with each answer, and for each operation at the standby.
	between func()
	answer  func([]byte) []byte
	deliver func(command.Operation) command.Reply
}

func newPair(t *testing.T, primaryShards, standbyShards int) *pair {
	t.Helper()
	p := &pair{
		t: t, primary: newCluster(t, 1, primaryShards), standby: newCluster(t, 2, standbyShards),
		link:    standby.Link{Follow: "katakv://a:3", Since: 1, By: 2},
		between: func() {}, answer: func(data []byte) []byte { return data },
	}
	p.deliver = func(op command.Operation) command.Reply { return p.standby.execute(op).Reply }
	p.restart()
	return p
}

func (p *pair) restart() { p.applier = standby.NewApplier(p, p.link, standby.Origin{}) }

func (p *pair) Map() *placement.Map { return p.standby.m }

func (p *pair) CurrentMap() (*placement.Map, error) { return p.standby.m, nil }

func (p *pair) Change(c placement.Change) error {
	if c.ChangeUsers != nil {
		c.ChangeUsers.TokenKey = make([]byte, placement.TokenKeyBytes)
	}
	next, err := p.standby.m.Apply(c)
	if err == nil {
		p.standby.m = next
	}
	return err
}

func (p *pair) Ask(ops []command.Operation) (replies []command.Reply) {
	for _, op := range ops {
		replies = append(replies, p.deliver(op))
	}
	return replies
}

func (p *pair) Changes(request *standby.Request, take func(*standby.Message) error) error {
	return p.exchange(request, take, standby.SendChanges)
}

func (p *pair) Copy(request *standby.Request, take func(*standby.Message) error) error {
	return p.exchange(request, take, func(s standby.Source, r *standby.Request, emit func(*standby.Message) error) error {
		return standby.SendCopy(s, r, func() (katakv.ShardID, engine.Snapshot, error) {
			return p.primary.shardAt(r.Slot).Shard(), p.primary.engine.NewSnapshot(), nil
		}, emit)
	})
}

func (p *pair) exchange(
	request *standby.Request, take func(*standby.Message) error,
	send func(standby.Source, *standby.Request, func(*standby.Message) error) error,
) error {
	var wire bytes.Buffer
	request.Denied = p.denied
	if err := send(asSource{p.primary, p.between}, request, standby.WriteTo(&wire)); err != nil {
		must(p.t, standby.WriteTo(&wire)(standby.FailureMessage(err)))
	}
	p.sent += wire.Len()
	return standby.ReadAnswer(bytes.NewReader(p.answer(wire.Bytes())), take)
}

func (p *pair) step() (bool, error) { return p.applier.Step(p, time.UnixMilli(p.standby.now)) }

// catchUp steps until the standby has applied a new cut.
func (p *pair) catchUp() {
	p.t.Helper()
	for range 200 {
		if more, err := p.step(); err == nil && !more {
			return
		}
	}
	p.t.Fatalf("the standby does not catch up: %+v", p.applier.State())
}

// wantContentAt checks that the standby has exactly the primary's data of a cut.
func (p *pair) wantContentAt(instant time.Time) {
	p.t.Helper()
	if got, want := p.standby.content(), p.primary.contents[instant.UnixMilli()]; got != want {
		p.t.Fatalf("the standby has\n%s\nbut at %d the primary had\n%s", got, instant.UnixMilli(), want)
	}
}

func (p *pair) wantSynced() {
	p.t.Helper()
	p.catchUp()
	p.wantContentAt(p.applier.State().Instant)
}
