package archive_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// archived is a cluster of one node without Raft, whose changes and copies are put into an archive.
type archived struct {
	t       testing.TB
	rng     *rand.Rand
	engine  engine.Engine
	writer  *kv.Writer
	archive *archive.Archive
	cuts    *archive.CutWriter
	now     time.Time
	shards  []*archivedShard
	moments []moment
}

type archivedShard struct {
	state   *kv.ShardState
	first   katakv.Index // of the next change object
	changes archive.ChangesWriter
}

// moment is a cut with the digests that the shards had.
type moment struct {
	archive.Cut
	digests map[katakv.ShardID]snapshot.Digest
}

func newArchived(t testing.TB, seed uint64, store archive.Store) *archived {
	e := engine.NewMemory()
	a := archive.New(store, cluster, nil)
	c := &archived{
		t: t, rng: rand.New(rand.NewPCG(seed, 1)), engine: e, writer: kv.NewWriter(e), archive: a,
		cuts: archive.NewCutWriter(a), now: time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC),
	}
	b := e.NewBatch()
	layout.WriteMeta(b, 1, &layout.Meta{Replica: 10, Slots: &slot.Range{First: 0, Last: katakv.SlotCount - 1}, Applied: 10, AppliedTerm: 1})
	must(t, e.Commit(b))
	c.follow(1)
	return c
}

func (c *archived) follow(shard katakv.ShardID) {
	state, err := kv.Open(c.engine, shard)
	must(c.t, err)
	c.shards = append(c.shards, &archivedShard{state: state, first: state.Meta().Applied + 1})
}

// apply applies an entry, and adds it to the shard's next change object.
func (c *archived) apply(s *archivedShard, data []byte) {
	c.t.Helper()
	index := s.state.Meta().Applied + 1
	if len(data) > 0 {
		s.changes.Add(index, data)
	}
	effective, err := c.writer.Apply(s.state, index, 1, data)
	if must(c.t, errors.Join(err, c.writer.Commit())); !effective {
		c.t.Fatalf("entry %d has no effect", index)
	}
}

// write changes a few keys of a shard in one entry.
func (c *archived) write(s *archivedShard) {
	c.t.Helper()
	meta := s.state.Meta()
	key := func() []byte {
		at := slot.Range{First: meta.Slots.First, Last: meta.Slots.Last}
		at.First += katakv.Slot(c.rng.IntN(at.Len()))
		return []byte(at.Key(fmt.Sprint(c.rng.IntN(3))))
	}
	value := fmt.Append(nil, c.rng.Uint64())
	ops := [][]command.Operation{
		{command.New("set", key(), value), command.New("del", key())},
		{command.New("set", key(), value, []byte("px"), []byte("3000"))},
		{command.New("hset", key(), value, value)},
		{keyspace.FlushRange(*meta.Slots, true)},
	}[min(c.rng.IntN(31)/10, 3)]
	c.execute(s, ops...)
}

func (c *archived) execute(s *archivedShard, ops ...command.Operation) {
	c.t.Helper()
	stamp := c.now.UnixMilli()
	e := kv.NewEvaluator(c.engine, s.state)
	must(c.t, e.Expiry().Search(c.engine, stamp))
	e.Begin(s.state.Meta().Applied+1, layout.Stamp{Clock: stamp, Time: stamp})
	_, err := e.Execute(ops, kv.Options{})
	must(c.t, err)
	data, err := e.Entry()
	must(c.t, err)
	c.apply(s, data)
}

func (c *archived) split(s *archivedShard) {
	slots, meta := *s.state.Meta().Slots, s.state.Meta()
	if slots.Len() < 100 {
		return
	}
	child := katakv.ShardID(len(c.shards) + 1)
	split := layout.Split{
		Child: child, At: slots.First + 1 + katakv.Slot(c.rng.IntN(slots.Len()-1)), Configured: 1,
		Replicas: []layout.SplitReplica{{Parent: 999, Child: 1000}, {Parent: meta.Replica, Child: katakv.ReplicaID(child) * 10}},
	}
	c.apply(s, split.Entry(meta.Slots))
	c.writer.Splits()
	c.follow(child)
	c.apply(c.shards[child-1], nil) // the empty entry of its first leader
}

// flush stores the changes of a shard that are not in the archive yet.
func (c *archived) flush(s *archivedShard) {
	last := s.state.Meta().Applied
	if last < s.first {
		return
	}
	must(c.t, c.archive.WriteChanges(context.Background(), &archive.ChangeObject{Shard: s.state.Shard(), First: s.first, Last: last}, &s.changes))
	s.first, s.changes = last+1, archive.ChangesWriter{}
}

func (c *archived) copy(s *archivedShard) {
	c.t.Helper()
	ctx, view := context.Background(), c.engine.NewSnapshot()
	defer func() { _ = view.Close() }()
	r, err := snapshot.NewCopyReader(view, s.state.Shard())
	must(c.t, err)
	digest, err := snapshot.ContentDigest(view, s.state.Shard())
	must(c.t, err)
	done := archive.Copy{
		Shard: s.state.Shard(), Index: r.Meta().Applied, Slots: *r.Meta().Slots, Time: c.now, Digest: digest.Sum,
	}
	for final := false; !final; {
		var data []byte
		data, final, err = r.Next(10_000)
		must(c.t, err)
		must(c.t, c.archive.WriteCopyChunk(ctx, &done, data))
	}
	must(c.t, c.archive.FinishCopy(ctx, &done))
}

func (c *archived) cut() {
	c.t.Helper()
	c.now = c.now.Add(time.Second)
	m := moment{archive.Cut{Time: c.now}, make(map[katakv.ShardID]snapshot.Digest)}
	for _, s := range c.shards {
		c.flush(s)
		meta := s.state.Meta()
		m.Shards = append(m.Shards, archive.Position{Shard: s.state.Shard(), Index: meta.Applied, Slots: *meta.Slots})
		digest, err := snapshot.ContentDigest(c.engine, s.state.Shard())
		must(c.t, err)
		m.digests[s.state.Shard()] = digest
	}
	must(c.t, c.cuts.Add(context.Background(), m.Cut, &archive.ClusterMetadata{Epoch: 1}))
	c.moments = append(c.moments, m)
}

// work does what a cluster does in a while: it writes, splits shards and archives them.
func (c *archived) work(steps int) {
	c.t.Helper()
	for range steps {
		s := c.shards[c.rng.IntN(len(c.shards))]
		switch c.rng.IntN(60) {
		case 0, 1:
			c.split(s)
		case 2, 3:
			c.copy(s)
		case 4, 5, 6:
			c.flush(s)
		case 7, 8, 9:
			c.cut()
		case 10:
			c.apply(s, nil) // as Raft's own entries
		default:
			c.write(s)
		}
	}
}

// TestRestoreEqualsTheCluster restores moments of random histories with splits, in which some shards have copies
// of their own and others only those of the shards from which they were split.
func TestRestoreEqualsTheCluster(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newArchived(t, seed, archivetest.New())
			c.copy(c.shards[0])
			c.work(400)
			c.cut()
			dir := t.TempDir()
			for range 3 { // each takes a quarter of a second, for an engine on disk
				i := c.rng.IntN(len(c.moments))
				m := &c.moments[i]
				p, _, err := c.archive.PlanAt(t.Context(), m.Time.Add(time.Millisecond))
				must(t, err)
				if !p.Time.Equal(m.Time) {
					t.Fatalf("planned the moment %v, want %v", p.Time, m.Time)
				}
				must(t, c.archive.Rebuild(t.Context(), p, dir, func(view engine.Reader) error {
					metas, err := inventory.ListMetas(view)
					if len(metas) != len(m.Shards) {
						t.Errorf("moment %d: %d shards, want %d", i, len(metas), len(m.Shards))
					}
					for shard, want := range m.digests {
						if got, err := snapshot.ContentDigest(view, shard); got != want || err != nil {
							t.Errorf("moment %d: %v is %+v, %v, want %+v", i, shard, got, err, want)
						}
					}
					return err
				}))
			}
			p, _, err := c.archive.PlanAt(t.Context(), c.now)
			must(t, err)
			p, err = c.archive.PlanVerify(t.Context(), p)
			must(t, err)
			v, err := c.archive.Verify(t.Context(), p, dir, archive.RestoreOptions{})
			must(t, err)
			if last, err := c.archive.LastVerified(t.Context()); err != nil || *last != *v {
				t.Errorf("last verified: %+v, %v, want %+v", last, err, v)
			}
			if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
				t.Errorf("%v is left, %v", left, err)
			}
		})
	}
}

// TestRestoreMakesABackup restores all keys, with users and scripts, and then those of one database that begin alike.
func TestRestoreMakesABackup(t *testing.T) {
	c := newArchived(t, 1, archivetest.New())
	c.copy(c.shards[0])
	second := command.New("set", []byte("cart:1"), []byte("2"))
	second.DB = 2
	for _, op := range []command.Operation{
		command.New("set", []byte("cart:1"), []byte("1")), command.New("rpush", []byte("cart:2"), []byte("a"), []byte("b")),
		command.New("set", []byte("user:1"), []byte("ann")), second, scripting.StoredScripts("set", []byte("hash"), []byte("return 1")),
		scripting.StoredFunctions("function|load", []byte("#!lua name=l\nredis.register_function('f', function() end)")),
	} {
		c.execute(c.shards[0], op)
	}
	c.cut()
	p, _, err := c.archive.PlanAt(t.Context(), c.now)
	must(t, err)
	p.Users = []placement.User{{Name: "ann"}}
	dir := t.TempDir()
	check := func(keep func(uint8, []byte) bool, keys int64, extras int) {
		t.Helper()
		_, err := c.archive.Restore(t.Context(), p, dir, archive.RestoreOptions{Keep: keep})
		must(t, err)
		m, damaged, err := backup.Verify(t.Context(), filepath.Join(dir, archive.BackupName), nil)
		must(t, err)
		if len(damaged) > 0 || m.Records != keys || len(m.Users) != extras || len(m.Scripts) != extras || (m.Functions != nil) != (extras > 0) {
			t.Errorf("damaged: %v; got %d keys, %d users, %d scripts and functions %q, want %d and %d of the others", damaged, m.Records, len(m.Users),
				len(m.Scripts), m.Functions, keys, extras)
		}
	}
	check(nil, 4, 1)
	check(func(database uint8, key []byte) bool { return database == 0 && strings.HasPrefix(string(key), "cart:") }, 2, 0)

	large := make([]byte, 1<<20)
	for i := range backup.MaxScriptsBytes / len(large) {
		c.execute(c.shards[0], scripting.StoredScripts("set", fmt.Append(nil, i), large))
	}
	c.cut()
	p, _, err = c.archive.PlanAt(t.Context(), c.now)
	must(t, err)
	_, err = c.archive.Restore(t.Context(), p, dir, archive.RestoreOptions{})
	must(t, err)
	m, _, err := backup.Verify(t.Context(), filepath.Join(dir, archive.BackupName), nil)
	must(t, err)
	if len(m.Scripts) > 0 || m.Functions == nil {
		t.Errorf("too many scripts: got %d of them, and functions %q", len(m.Scripts), m.Functions)
	}
}

// TestRestoreFromOlderCopy damages the newest copy: an older one and more changes lead to the same state.
func TestRestoreFromOlderCopy(t *testing.T) {
	store := archivetest.New()
	c := newArchived(t, 1, store)
	for range 2 {
		c.copy(c.shards[0])
		c.execute(c.shards[0], command.New("rpush", []byte("list"), []byte("a")))
		c.cut()
	}
	p, _, err := c.archive.PlanAt(t.Context(), c.now)
	must(t, err)
	for i := range 2 {
		name := fmt.Sprintf("%v/shard-1/copy/%020d/000000", cluster, 11-i)
		must(t, store.Put(t.Context(), name, []byte("damaged")))
		var told error
		m, err := c.archive.Restore(t.Context(), p, t.TempDir(), archive.RestoreOptions{OnDamage: func(err error) { told = err }})
		if i == 0 && (err != nil || m.Records != 1 || told == nil || !strings.Contains(told.Error(), "copy at 11")) {
			t.Errorf("got %+v, %v, told %v", m, err, told)
		}
		if i == 1 && (err == nil || !strings.Contains(err.Error(), "damaged")) {
			t.Errorf("all copies are damaged: got %v", err)
		}
	}
}

func TestContents(t *testing.T) {
	c := newArchived(t, 1, archivetest.New())
	empty, err := c.archive.Contents(t.Context())
	if must(t, err); len(empty.Periods) > 0 || empty.Objects > 0 {
		t.Errorf("an empty archive: %+v", empty)
	}
	c.cut() // there is no copy yet
	c.write(c.shards[0])
	c.copy(c.shards[0])
	for _, pause := range []time.Duration{0, time.Minute, time.Hour, time.Minute} {
		c.now = c.now.Add(pause)
		c.write(c.shards[0])
		c.cut()
	}
	got, err := c.archive.Contents(t.Context())
	must(t, err)
	want := []archive.Period{{From: c.moments[1].Time, To: c.moments[2].Time}, {From: c.moments[3].Time, To: c.moments[4].Time}}
	if !reflect.DeepEqual(got.Periods, want) || len(got.Copies) != 1 || got.Problem != "" || got.Bytes == 0 {
		t.Errorf("got %+v, want %v", got, want)
	}
}

// TestPlanNamesWhatIsMissing removes objects from an archive.
func TestPlanNamesWhatIsMissing(t *testing.T) {
	store := archivetest.New()
	c := newArchived(t, 1, store)
	if _, _, err := c.archive.PlanAt(t.Context(), c.now); !errors.Is(err, archive.ErrNoCut) {
		t.Errorf("got %v, want %v", err, archive.ErrNoCut)
	}
	c.copy(c.shards[0])
	for range 5 { // each cut has an object of three changes: 11 to 13, and so on
		for range 3 {
			c.write(c.shards[0])
		}
		c.cut()
	}
	remove := func(substring string) {
		for _, name := range store.Names() {
			if strings.Contains(name, substring) {
				must(t, store.Delete(t.Context(), name))
			}
		}
	}
	remove("-" + fmt.Sprintf("%020d", 19))
	_, earlier, err := c.archive.PlanAt(t.Context(), c.now)
	if want := "the archive lacks the changes of s1 from 17 to 19"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
	if earlier == nil || !earlier.Time.Equal(c.moments[1].Time) {
		t.Errorf("the newest moment that can be restored: got %+v, want %v", earlier, c.moments[1].Time)
	}
	remove("/done")
	_, earlier, err = c.archive.PlanAt(t.Context(), c.now)
	if want := "no complete copy of s1"; err == nil || earlier != nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v and %+v, want %s", err, earlier, want)
	}
}

// TestVerifyFindsAnotherState has a copy whose digest is not that of the changes before it.
func TestVerifyFindsAnotherState(t *testing.T) {
	c := newArchived(t, 1, archivetest.New())
	c.copy(c.shards[0])
	c.write(c.shards[0])
	c.copy(c.shards[0])
	c.cut()
	done, err := c.archive.Copy(t.Context(), 1, 11)
	must(t, err)
	done.Digest++
	must(t, c.archive.FinishCopy(t.Context(), done))
	p, _, err := c.archive.PlanAt(t.Context(), c.now)
	must(t, err)
	p, err = c.archive.PlanVerify(t.Context(), p)
	must(t, err)
	if _, err := c.archive.Verify(t.Context(), p, t.TempDir(), archive.RestoreOptions{}); err == nil || !strings.Contains(err.Error(), "do not match the base copy") {
		t.Errorf("got %v", err)
	}
}
