package raftlog_test

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/raftlog"
	"github.com/katakv/katakv/internal/testbed/crashfs"
	"github.com/katakv/katakv/internal/testbed/require"
)

// deferredCrasher is crasher for a log that switches between deferred and immediate syncs.
type deferredCrasher struct {
	t   *testing.T
	rng *rand.Rand
	mem *crashfs.FS
	w   workload
	// states are those that a power cut may leave: the last synced one, and one for each later append.
	states []*model
	// acked is the position in states of the last acknowledged append.
	acked           int
	depth           int
	crashes, losses *int
}

// TestDeferredCrash crashes at every kind of disk operation, also during the recovery from an earlier crash.
func TestDeferredCrash(t *testing.T) {
	crashes, losses := 0, 0
	for _, seed := range require.Seeds(t, 4) {
		t.Logf("seed %d", seed)
		rng := rand.New(rand.NewPCG(seed, 2))
		c := deferredCrasher{
			t: t, rng: rng, mem: crashfs.New(), w: *newWorkload(rng, 5, 9000), states: []*model{newModel()},
			crashes: &crashes, losses: &losses,
		}
		makeParent(t, c.mem)
		c.run(250, 0)
	}
	if t.Logf("%d crashes, %d lost writes", crashes, losses); losses == 0 {
		t.Error("the test must lose writes")
	}
}

// run opens the log, which must have one of the states from least on, and works on for some steps.
func (c *deferredCrasher) run(steps, least int) {
	t, acked := c.t, c.acked
	c.acked = least
	l, rec, err := raftlog.Open(dir, raftlog.Options{FS: hookFS{c.mem, c.maybeCrash}, SegmentBytes: 24 << 10})
	must(t, err)
	found := slices.IndexFunc(c.states[least:], func(m *model) bool { return m.check(rec) == nil })
	if found < 0 {
		t.Fatalf("crash %d left no prefix of the appends: %v", *c.crashes, c.states[least].check(rec))
	}
	if c.acked += found; c.acked < acked {
		*c.losses++
	}
	c.synced()
	deferred := c.rng.IntN(4) > 0
	must(t, l.DeferSyncs(deferred))
	for range steps {
		switch p := c.rng.IntN(100); {
		case p < 70:
			if c.append(l); !deferred {
				c.synced()
			}
		case p < 78:
			must(t, l.Sync())
			c.synced()
			c.w.release(c.states[0], l)
		case p < 83:
			deferred = c.rng.IntN(4) > 0
			if must(t, l.DeferSyncs(deferred)); !deferred {
				c.synced()
			}
		default:
			must(t, l.Tidy())
		}
	}
	must(t, l.Close())
	c.synced()
	c.maybeCrash()
}

func (c *deferredCrasher) synced() { c.states, c.acked = []*model{c.states[c.acked]}, 0 }

// append mostly adds one entry to a data shard, since other updates are synced at once.
func (c *deferredCrasher) append(l *raftlog.Log) {
	next := c.states[c.acked].clone()
	key := raftlog.ReplicaKey{Shard: 1, Replica: c.w.replicas[1]}
	var b *raftlog.Batch
	if r := next.replicas[key]; r != nil && c.rng.IntN(8) > 0 {
		data := slices.Repeat([]byte{byte(c.rng.Uint32())}, c.rng.IntN(3000))
		b = one(raftlog.Update{Shard: 1, Replica: key.Replica, Entries: []*raftpb.Entry{entry(r.last()+1, c.w.term, data)}})[0]
	} else {
		b = c.w.batch(next)
	}
	next.apply(b)
	c.states = append(c.states, next)
	must(c.t, l.Append([]*raftlog.Batch{b}))
	c.acked++
}

func (c *deferredCrasher) maybeCrash() {
	if c.depth > 1 || c.rng.IntN(2+6*c.depth) > 0 {
		return
	}
	*c.crashes++
	fork, least := *c, 0
	fork.depth, fork.w.replicas, fork.states = c.depth+1, maps.Clone(c.w.replicas), nil
	for _, m := range c.states {
		fork.states = append(fork.states, m.clone())
	}
	if c.rng.IntN(4) == 0 {
		fork.mem, least = c.mem.Clone(), c.acked
	} else {
		fork.mem = c.mem.Crash(crashfs.KeepSome, c.rng)
	}
	fork.run(c.rng.IntN(12), least)
}

// openDeferred returns a log that defers syncs, in which replica 1 of shard 1 has a synced vote and an unsynced entry.
func openDeferred(t *testing.T, fs vfs.FS) *raftlog.Log {
	t.Helper()
	l, _, err := raftlog.Open(dir, raftlog.Options{FS: fs, SegmentBytes: 64 << 10})
	must(t, err)
	must(t, l.DeferSyncs(true))
	must(t, l.Append(one(raftlog.Update{Shard: 1, Replica: 1, HardState: hard(1, 1, 0)})))
	must(t, l.Append(entryAt(1)))
	return l
}

func entryAt(index uint64) []*raftlog.Batch {
	return one(raftlog.Update{Shard: 1, Replica: 1, Entries: []*raftpb.Entry{entry(index, 1, []byte("payload"))}})
}

func TestWhatIsDeferred(t *testing.T) {
	for name, test := range map[string]struct {
		update   raftlog.Update
		deferred bool
	}{
		"entry":     {entryAt(2)[0].Updates[0], true},
		"commit":    {raftlog.Update{Shard: 1, Replica: 1, HardState: hard(1, 1, 1)}, true},
		"term":      {raftlog.Update{Shard: 1, Replica: 1, HardState: hard(2, 1, 0)}, false},
		"vote":      {raftlog.Update{Shard: 1, Replica: 1, HardState: hard(1, 2, 0)}, false},
		"mark":      {raftlog.Update{Shard: 1, Replica: 1, Snapshot: raftlog.SnapshotMark{Index: 5, Term: 1}}, false},
		"tombstone": {raftlog.Update{Shard: 1, Replica: 1, Destroyed: true}, false},
		"meta":      {raftlog.Update{Shard: katakv.MetaShard, Replica: 2, Entries: []*raftpb.Entry{entry(1, 1, nil)}}, false},
	} {
		l := openDeferred(t, crashfs.New())
		must(t, l.Tidy())
		must(t, l.Append(one(test.update)))
		if got := l.UnsyncedBytes() > 0; got != test.deferred {
			t.Errorf("%s: deferred %v, want %v", name, got, test.deferred)
		}
	}
}

// TestDeferredRaces runs one call in the middle of another one's disk operation.
func TestDeferredRaces(t *testing.T) {
	mem := crashfs.New()
	l := openDeferred(t, mem)
	during := func(call func() error) {
		mem.Intercept(func(errorfs.Op) error { mem.Intercept(nil); return call() })
	}
	during(func() error { return l.Append(entryAt(2)) })
	if must(t, l.Sync()); l.UnsyncedBytes() == 0 {
		t.Error("a batch that was written during a sync counts as synced")
	}
	during(func() error { return l.DeferSyncs(false) })
	if must(t, l.Append(entryAt(3))); l.UnsyncedBytes() > 0 {
		t.Error("an unsynced batch was acknowledged after the end of deferred syncs")
	}
}

func TestFailedDeferredSyncIsFinal(t *testing.T) {
	mem := crashfs.New()
	l := openDeferred(t, mem)
	mem.Intercept(func(errorfs.Op) error { mem.Intercept(nil); return errorfs.ErrInjected })
	for i, err := range []error{l.Sync(), l.Sync(), l.Append(entryAt(2)), l.Close(), l.Sync()} {
		if !disk.SyncFailed(err) {
			t.Errorf("call %d: got %v, want a failed sync", i, err)
		}
	}
}

// TestDamageBeforeDeferredSync damages an entry. That is a torn tail only until a batch records the entry's sync.
func TestDamageBeforeDeferredSync(t *testing.T) {
	mem := vfs.NewMem()
	l := openDeferred(t, mem)
	openDamaged := func() error {
		files := logFiles(t, mem)
		for _, data := range files {
			data[bytes.Index(data, []byte("payload"))]++
		}
		_, _, err := raftlog.Open(dir, raftlog.Options{FS: diskOf(t, files), SegmentBytes: 64 << 10})
		return err
	}
	must(t, l.Append(entryAt(2)))
	must(t, openDamaged())
	must(t, errors.Join(l.Sync(), l.Tidy()))
	if _, damaged := errors.AsType[*raftlog.DamagedError](openDamaged()); !damaged {
		t.Error("damage to a synced entry passed for a torn tail")
	}
}
