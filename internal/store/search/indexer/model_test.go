package indexer_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/testbed/require"
)

// model applies random events to a node, and compares each view with what ordinary commands read.
type model struct {
	*node
	random *rand.Rand
	keys   []string
	jobs   []indexer.Job // taken and not yet run
	// faulty allows events after which a rebuild is expected. Without them, built has the indexes that must stay built.
	faulty   bool
	built    map[uint64]bool
	nested   bool
	compared int
}

var modelIndexes = []string{
	"PREFIX 1 a: SCHEMA n NUMERIC",
	"PREFIX 3 c: a: a:{1 SCHEMA n NUMERIC t TEXT",
	"SCHEMA n NUMERIC",
	"FILTER !exists(@t) SCHEMA n NUMERIC t TAG",
	"ON JSON PREFIX 2 a: b: SCHEMA $.n AS n NUMERIC",
}

func TestViewsMatchTheEngine(t *testing.T) {
	seeds := uint64(24)
	if require.Full() {
		seeds = 300
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runModel(t, seed) })
	}
}

func runModel(t *testing.T, seed uint64) {
	m := &model{random: rand.New(rand.NewPCG(seed, 0)), faulty: seed%2 == 0, built: map[uint64]bool{}}
	m.node = newNode(t, 1+m.random.IntN(2), pick(m, 48<<10, 160<<10, 4<<20))
	for i := range 20 {
		for _, prefix := range []string{"a:", "b:", "c:", command.StagingPrefix} {
			m.keys = append(m.keys, fmt.Sprintf("%s{%d}", prefix, i))
		}
	}
	m.disk.writing = m.interleave
	for range 2500 {
		if m.random.IntN(25) == 0 {
			m.rareEvent()
		} else {
			m.commonEvent()
		}
	}
	m.replay(len(m.log))
	for _, ix := range m.indexes {
		for _, shard := range m.shardIDs() {
			m.quiesce() // a comparison also runs other events
			m.must(m.compare(shard, ix))
		}
	}
	if m.compared < 20 || !m.faulty && len(m.warnings) > 0 {
		t.Errorf("compared %d views, with warnings %v", m.compared, m.warnings)
	}
	m.indexes = nil
	if m.quiesce(); len(m.disk.files) > 0 {
		t.Errorf("%d files remain without indexes", len(m.disk.files))
	}
}

func pick[T any](m *model, among ...T) T { return among[m.random.IntN(len(among))] }

func (m *model) quiesce() {
	m.nested, m.disk.full = true, false
	m.replay(len(m.log))
	m.Define(m.indexes)
	for _, job := range m.jobs {
		job(always)
	}
	m.settle()
	m.jobs, m.nested = nil, false
	for _, ix := range m.indexes {
		m.built[ix.ID] = !m.faulty
	}
}

// interleave runs events in the middle of a job or query.
func (m *model) interleave() {
	if !m.nested {
		m.nested = true
		for range pick(m, 0, 0, 0, 3, 12) {
			m.commonEvent()
		}
		m.nested = false
	}
}

func (m *model) commonEvent() {
	m.now += time.Duration(m.random.IntN(100)) * time.Millisecond
	switch p := m.random.IntN(100); {
	case p < 45 && m.applied < len(m.log):
		m.replay(1 + m.random.IntN(60))
	case p < 45:
		m.write()
	case p < 72:
		if job, _ := m.Next(indexer.Lane(m.random.IntN(int(indexer.Lanes)))); job != nil {
			m.jobs = append(m.jobs, job)
		}
	case p < 90 && len(m.jobs) > 0:
		i := m.random.IntN(len(m.jobs))
		job := m.jobs[i]
		m.jobs = slices.Delete(m.jobs, i, i+1)
		job(func() bool { return m.random.IntN(30) > 0 })
	case p >= 90 && len(m.indexes) > 0:
		ix := pick(m, m.indexes...)
		err := m.compare(pick(m, m.shardIDs()...), ix)
		_, building := errors.AsType[*indexer.BuildingError](err)
		if refusal, ok := errors.AsType[*katakv.Error](err); ok && refusal.Code == katakv.CodeTryAgain || building && !m.built[ix.ID] {
			return
		}
		m.must(err)
	}
}

func (m *model) write() {
	at, database, number := m.random.IntN(len(m.keys)), pick(m, 0, 0, 0, 3), m.random.IntN(20_000)
	line := pick(m,
		"HSET K n N", "HSET K n N", "HSET K n N", "HSET K n N t word", "HSET K n N large L", "HSET K n bad", "HDEL K n", "HINCRBY K n 1",
		`JSON.SET K $ {"n":N}`, `JSON.SET K $ {"a":"L","n":N,"b":"L"}`, "JSON.NUMINCRBY K $.n 1",
		"DEL K", "SET K text PX 500", "RENAME K O", "COPY K O REPLACE", "PERSIST K", "HINCRBY K views 1", "JSON.SET K $.views N", "PEXPIRE K N GT", "HPERSIST K FIELDS 1 n",
		"PEXPIRE K N", "HPEXPIRE K N FIELDS 1 n", "HPEXPIRE K N FIELDS 1 t", "TIME", "TIME")
	if line == "TIME" {
		m.advanceTime(m.shards[pick(m, m.shardIDs()...)])
		return
	}
	if number%3 == 0 && strings.Contains(line, "SET") {
		number = 0 // often the value that the key already has
	}
	name, args, _ := strings.Cut(line, " K")
	args = strings.NewReplacer("REPLACE", "REPLACE", "FIELDS", "FIELDS", "N", strconv.Itoa(number), "L", padding,
		"O", m.keys[at^(1+m.random.IntN(3))]).Replace(args)
	m.do(database, "%s %s%s", name, m.keys[at], args)
}

func (m *model) rareEvent() {
	event := m.random.IntN(20)
	if event >= 9 {
		m.replay(len(m.log))
	}
	shard := m.shards[pick(m, m.shardIDs()...)]
	switch slots := *shard.Meta().Slots; {
	case event < 3:
		m.restart()
	case event < 5:
		m.flush()
	case event < 7:
		m.Define(m.indexes)
		m.disk.full = false
	case event < 9 || len(m.indexes) == 0:
		if len(m.indexes) == 4 {
			m.indexes = m.indexes[pick(m, 1, 1, 4):]
		}
		m.create(pick(m, 0, 0, 3), pick(m, modelIndexes...))
	case event == 9 && len(m.shards) < 5:
		m.split(shard)
	case event == 10:
		m.quiesce()
	case event == 11:
		slots.First += katakv.Slot(pick(m, 0, slots.Len()/2))
		m.execute(keyspace.FlushRange(slots, pick(m, false, true)))
	case event == 12:
		m.do(pick(m, 3, 4), "FLUSHDB")
	case !m.faulty:
	case event == 13:
		m.disk.full = true
	case event == 14:
		m.install(func() { m.write(); m.write() })
	case event == 15: // another replica, with other contents at the same index
		m.install(func() {
			meta, b := *shard.Meta(), m.engine.NewBatch()
			m.lastID++
			meta.Replica = katakv.ReplicaID(m.lastID)
			layout.DeleteSlots(b, slot.Range{First: slots.First, Last: slots.First + katakv.Slot(slots.Len()/2)})
			layout.WriteMeta(b, shard.Shard(), &meta)
			m.must(m.engine.Commit(b))
		})
	}
}

func (m *model) restart() {
	if d := m.disk; m.faulty && len(d.files) > 0 && len(d.manifest) > 0 {
		switch number := pick(m, slices.Sorted(maps.Keys(d.files))...); m.random.IntN(8) {
		case 0:
			delete(d.files, number)
		case 1:
			d.files[number] = d.files[number][:len(d.files[number])/2]
		case 2:
			d.files[number][m.random.IntN(len(d.files[number]))]++
		case 3:
			d.manifest[m.random.IntN(len(d.manifest))]++
		}
	}
	m.jobs = nil
	m.crash()
}

func (m *model) compare(shard katakv.ShardID, ix *schema.Index) error {
	slots, want := *m.shards[shard].Meta().Slots, map[string]string{}
	for _, key := range m.keys {
		if !ix.Covers([]byte(key)) || command.IsStaging(key) || !slots.Contains(slot.In(uint8(ix.Database), []byte(key))) {
			continue
		}
		if value, ok := m.expected(ix, key); ok {
			want[key] = value
		}
	}
	return m.Read(shard, ix, always, nil, func(v *indexer.View, _ func() bool) error {
		m.interleave() // a view must not change
		if got := m.documents(v); !maps.Equal(got, want) || v.Slots != slots {
			m.t.Fatalf("%s in %v:\n got %v %q\nwant %v %q", ix.Args(), shard, v.Slots, got, slots, want)
		}
		m.compared++
		return nil
	})
}

func (m *model) expected(ix *schema.Index, key string) (value string, isDocument bool) {
	if ix.On == schema.JSON {
		value = string(m.do(ix.Database, "JSON.GET %s .n", key).Bulk)
		return value, value != ""
	}
	value = string(m.do(ix.Database, "HGET %s n", key).Bulk)
	return value, value != "bad" && m.do(ix.Database, "HLEN %s", key).Int > 0 &&
		(ix.Filter == "" || m.do(ix.Database, "HEXISTS %s t", key).Int == 0)
}
