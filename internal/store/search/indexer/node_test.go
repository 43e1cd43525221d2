package indexer_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/block"
	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// disk implements [indexer.Files] in memory.
type disk struct {
	manifest []byte
	files    map[uint64][]byte
	full     bool
	syncs    int
	epoch    block.Epoch
	stamp    int64 // of all files
	// writing is called before each write, to let other events happen in the middle of a job.
	writing func()
}

var errFull = errors.New("no space left")

func (d *disk) Load() ([]byte, map[uint64][]byte, error) { return d.manifest, maps.Clone(d.files), nil }
func (d *disk) Poll()                                    {}
func (*disk) RenewEpoch()                                {}
func (d *disk) Epoch() *block.Epoch                      { return &d.epoch }
func (d *disk) Stamp(uint64) int64                       { return d.stamp }
func (d *disk) Exists(number uint64) bool                { return d.files[number] != nil }

func (d *disk) store(change func()) error {
	d.writing()
	if d.full {
		return errFull
	}
	d.syncs++
	change()
	return nil
}

func (d *disk) Create(number uint64, write func(io.Writer) error) ([]byte, error) {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return nil, err
	}
	return b.Bytes(), d.store(func() { d.files[number] = b.Bytes() })
}

func (d *disk) SetManifest(data []byte) error { return d.store(func() { d.manifest = data }) }

func (d *disk) Remove(number uint64) error {
	clear(d.files[number]) // like an unmapped file, it must not be read any more
	delete(d.files, number)
	return nil
}

type entry struct {
	shard katakv.ShardID
	index katakv.Index
	data  []byte
}

// node is an engine with its log, its writer and an indexer.
type node struct {
	*indexer.Indexer
	t       testing.TB
	memory  int
	engine  *engine.Memory
	disk    *disk
	link    link
	writer  *kv.Writer
	shards  map[katakv.ShardID]*kv.ShardState
	log     []entry // since the last flush
	applied int     // entries of log
	now     time.Duration
	indexes []*schema.Index
	lastID  uint64

	evaluators map[*slot.Range]*kv.Evaluator // a split or restart replaces the pointer
	warnings   []error
	resumed    int
	readBytes  int // by the indexer
}

func newNode(t testing.TB, shards, memory int) *node {
	n := &node{t: t, memory: memory, engine: engine.NewMemory(), disk: &disk{files: map[uint64][]byte{}, writing: func() {}}}
	n.link.relay = func(response []byte) []byte { return response }
	b := n.engine.NewBatch()
	for i, slots := range slot.Split(shards) {
		layout.WriteMeta(b, katakv.ShardID(i+1), &layout.Meta{Replica: katakv.ReplicaID(i + 1), Slots: &slots, Applied: 10, AppliedTerm: 1})
	}
	n.lastID = uint64(shards)
	n.must(n.engine.Commit(b))
	n.flush()
	n.crash()
	n.work() // lists the replicas before they have indexes, as a node does
	return n
}

func (n *node) must(err error) {
	if err != nil {
		n.t.Helper()
		n.t.Fatal(err)
	}
}

func (n *node) flush() {
	n.must(n.engine.Flush())
	n.log, n.applied = n.log[n.applied:], 0
}

// crash restarts the node. It has yet to replay its log, and to learn the definitions.
func (n *node) crash() {
	var err error
	n.engine, n.applied = n.engine.Crash(), 0
	n.Indexer, err = indexer.Open(indexer.Config{
		Engine: countingEngine{n.engine, &n.readBytes}, Files: n.disk, Peers: &n.link, MemoryBytes: n.memory,
		Now: func() time.Duration { return n.now }, Wake: func(indexer.Lane) {},
		Resume: func(katakv.ShardID) { n.resumed++ }, Warn: func(err error) { n.warnings = append(n.warnings, err) },
	})
	n.must(err)
	n.writer, n.shards = kv.NewWriter(n.engine), map[katakv.ShardID]*kv.ShardState{}
	n.writer.Observe(n.Indexer)
	n.evaluators = map[*slot.Range]*kv.Evaluator{}
	metas, err := inventory.ListMetas(n.engine)
	n.must(err)
	for _, m := range metas {
		n.openShard(m.Shard)
	}
}

func (n *node) openShard(shard katakv.ShardID) {
	m, err := kv.Open(n.engine, shard)
	n.must(err)
	n.shards[shard] = m
	n.ReplicasChanged()
}

func (n *node) shardIDs() []katakv.ShardID { return slices.Sorted(maps.Keys(n.shards)) }

// replay applies up to count entries in as few batches as possible.
func (n *node) replay(count int) {
	for ; count > 0 && n.applied < len(n.log); count, n.applied = count-1, n.applied+1 {
		e := n.log[n.applied]
		if n.shards[e.shard] == nil {
			n.commit()
		}
		_, err := n.writer.Apply(n.shards[e.shard], e.index, 1, e.data)
		n.must(err)
	}
	n.commit()
}

func (n *node) commit() {
	n.must(n.writer.Commit())
	for _, child := range n.writer.Splits() {
		n.openShard(child)
	}
}

func (n *node) propose(m *kv.ShardState, data []byte) {
	n.log = append(n.log, entry{m.Shard(), m.Meta().Applied + 1, data})
	n.replay(1)
}

func words(format string, args ...any) [][]byte {
	return bytes.Fields(fmt.Appendf(nil, format, args...))
}

func (n *node) do(database int, format string, args ...any) command.Reply {
	op, err := command.Parse(words(format, args...))
	if err != nil {
		n.t.Fatal(err)
	}
	op.DB = uint8(database)
	return n.execute(op)
}

func (n *node) shardAt(at katakv.Slot) *kv.ShardState {
	for _, m := range n.shards {
		if m.Meta().Slots.Contains(at) {
			return m
		}
	}
	panic("no shard has the slot")
}

func (n *node) execute(op command.Operation) command.Reply {
	if !op.Writes() {
		return n.shardAt(op.Slot()).Read(n.engine, &op)
	}
	n.replay(len(n.log))
	m := n.shardAt(op.Slot())
	e := n.evaluators[m.Meta().Slots]
	if e == nil {
		e = kv.NewEvaluator(n.engine, m)
		n.evaluators[m.Meta().Slots] = e
	}
	e.Applied(m.Meta().Applied)
	e.Begin(m.Meta().Applied+1, n.stamp())
	result, err := e.Execute([]command.Operation{op}, kv.Options{})
	replies := result.Replies
	n.must(err)
	data, err := e.Entry()
	n.must(err)
	if data != nil {
		e.Proposed(data)
	}
	n.propose(m, data)
	return replies[0]
}

func (n *node) stamp() layout.Stamp { return layout.Stamp{Time: 1e12 + n.now.Milliseconds()} }

// advanceTime lets keys expire without deleting them.
func (n *node) advanceTime(m *kv.ShardState) {
	delete(n.evaluators, m.Meta().Slots)
	n.propose(m, layout.AppendEntryHead(nil, &layout.Entry{Flags: layout.EntrySlots, Slots: m.Meta().Slots, Stamp: n.stamp()}))
}

func (n *node) split(m *kv.ShardState) {
	n.lastID++
	slots := m.Meta().Slots
	split := layout.Split{
		Child: katakv.ShardID(n.lastID), At: slots.First + katakv.Slot(slots.Len()/2),
		Replicas: []layout.SplitReplica{{Parent: m.Meta().Replica, Child: katakv.ReplicaID(n.lastID)}},
	}
	n.propose(m, split.Entry(slots))
}

// install makes changes as a snapshot does: durably, and without recording dirty keys.
func (n *node) install(change func()) {
	n.replay(len(n.log))
	observed := n.writer
	reopen := func(w *kv.Writer) {
		n.writer = w
		for _, shard := range n.shardIDs() {
			n.openShard(shard)
		}
	}
	reopen(kv.NewWriter(n.engine))
	change()
	n.flush()
	reopen(observed)
}

func (n *node) create(database int, definition string) *schema.Index {
	n.lastID++
	ix, err := schema.Parse(words("index%d %s", n.lastID, definition))
	n.must(err)
	ix.ID, ix.Database = n.lastID, database
	n.indexes = append(n.indexes, ix)
	n.Define(n.indexes)
	return ix
}

func always() bool { return true }

// work runs jobs until none is due, and returns when the next one is.
func (n *node) work() (next time.Duration) {
	for range 100_000 {
		next = indexer.Never
		for lane := range indexer.Lanes {
			job, at := n.Next(lane)
			if next = min(next, at); job != nil {
				job(always)
			}
		}
		if next > n.now {
			return next
		}
	}
	panic("the jobs do not end")
}

// settle lets time pass until the indexer has nothing left to do.
func (n *node) settle() {
	n.t.Helper()
	for range 1000 {
		next := n.work()
		if next == indexer.Never {
			return
		}
		n.now = next
	}
	n.t.Fatalf("the indexer does not become idle: %+v, %v", n.Status(), n.warnings)
}

// documents returns the first field of each document in a view, which must be numeric.
func (n *node) documents(v *indexer.View) map[string]string {
	found := map[string]string{}
	for _, s := range v.Segments {
		failed := s.Failed()
		for doc := range uint32(s.Len()) {
			if s.IsDeleted(doc) || failed.Advance(doc) == doc {
				continue
			}
			key := string(s.Key(doc))
			if _, twice := found[key]; twice {
				n.t.Errorf("%s is indexed twice", key)
			}
			if found[key] = ""; s.SortKey(0, doc).Valid {
				found[key] = strconv.Itoa(int(s.SortKey(0, doc).Number))
			}
			c, err := v.Content(s.Key(doc))
			if value, _, _ := s.Index().NewLoader("n", 2).Load(c); err != nil || string(value) != found[key] {
				n.t.Errorf("%s is indexed with %q, but has %q, %v", key, found[key], value, err)
			}
		}
	}
	return found
}

func (n *node) search(ix *schema.Index) (found map[string]string, err error) {
	found = map[string]string{}
	for _, shard := range n.shardIDs() {
		err = errors.Join(err, n.Read(shard, ix, always, nil, func(v *indexer.View, _ func() bool) error {
			maps.Copy(found, n.documents(v))
			return nil
		}))
	}
	return found, err
}

func (n *node) wantCount(ix *schema.Index, want int) {
	n.t.Helper()
	if found, err := n.search(ix); err != nil || len(found) != want {
		n.t.Fatalf("got %d documents, %v; want %d", len(found), err, want)
	}
}

func (n *node) fill(from, to int) {
	for i := from; i < to; i++ {
		n.do(0, "HSET a:%d n %d", i, i)
	}
}

var padding = strings.Repeat("x", 5000)
