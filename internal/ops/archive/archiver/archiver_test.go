package archiver_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archiver"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// leader is a node that leads one shard.
type leader struct {
	t      testing.TB
	mu     sync.Mutex
	engine *engine.Memory
	writer *kv.Writer
	shard  *kv.ShardState
	// evaluator is that of the shard.
	evaluator *kv.Evaluator
	keep      time.Duration // how long the archive is kept
	term      katakv.Term
	slow      func() // called before each look at the shards; may be nil
	feed      bool   // the history is kept after it is archived
}

const shard katakv.ShardID = 3

var slots = slot.Range{First: 0, Last: katakv.SlotCount - 1}

func newLeader(t testing.TB) *leader {
	t.Helper()
	l := &leader{t: t, engine: engine.NewMemory(), term: 1}
	l.writer = kv.NewWriter(l.engine)
	b := l.engine.NewBatch()
	layout.WriteMeta(b, shard, &layout.Meta{
		Replica: 1, Slots: &slots, Applied: 10, AppliedTerm: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}},
	})
	must(t, l.engine.Commit(b))
	var err error
	l.shard, err = kv.Open(l.engine, shard)
	must(t, err)
	l.evaluator = kv.NewEvaluator(l.engine, l.shard)
	return l
}

// apply applies an entry. The caller holds the lock.
func (l *leader) apply(entry []byte) {
	l.t.Helper()
	_, err := l.writer.Apply(l.shard, l.shard.Meta().Applied+1, l.term, entry)
	must(l.t, errors.Join(err, l.writer.Commit()))
}

// write sets a key.
func (l *leader) write(key, value string) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	op, refused := command.Parse([][]byte{[]byte("set"), []byte(key), []byte(value)})
	if refused != nil {
		l.t.Fatal(refused)
	}
	e := l.evaluator
	now := time.Now().UnixMilli()
	e.Begin(l.shard.Meta().Applied+1, layout.Stamp{Clock: now, Time: now})
	_, err := e.Execute([]command.Operation{op}, kv.Options{})
	must(l.t, err)
	entry, err := e.Entry()
	must(l.t, err)
	e.Proposed(entry)
	l.apply(entry)
}

// elect applies what a new leader proposes first.
func (l *leader) elect(id katakv.TimelineID) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.term++
	l.apply(nil)
	l.apply(history.TimelineEntry(&slots, id, 1))
}

// snapshot returns a leader that starts from a copy of this one's disk.
func (l *leader) snapshot() *leader {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	other := &leader{t: l.t, engine: engine.NewMemory(), term: l.term}
	b := other.engine.NewBatch()
	must(l.t, l.engine.Scan(engine.Span{Start: []byte{0}, End: []byte{0xff}}, func(key, value []byte) bool {
		b.Set(key, value)
		return true
	}))
	must(l.t, other.engine.Commit(b))
	var err error
	other.shard, err = kv.Open(other.engine, shard)
	must(l.t, err)
	other.writer, other.evaluator = kv.NewWriter(other.engine), kv.NewEvaluator(other.engine, other.shard)
	return other
}

// trim deletes the history before an index, or begins it.
func (l *leader) trim(from katakv.Index) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.apply(history.ControlEntry(&slots, from, 1))
}

func (l *leader) Led() []archiver.Shard {
	if l.slow != nil {
		l.slow()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return []archiver.Shard{{ID: shard, Applied: l.shard.Meta().Applied}}
}

func (l *leader) View() engine.Snapshot { return l.engine.NewSnapshot() }

func (l *leader) Reader() engine.Reader { return l.engine }

func (l *leader) Stored(_ katakv.ShardID, next katakv.Index) {
	if !l.feed {
		l.trim(next)
	}
}

// start archives until stop is called.
func (l *leader) start(a *archive.Archive) (stop func()) { return l.run(l.archiver(a)) }

func (l *leader) archiver(a *archive.Archive) *archiver.Archiver {
	return archiver.New(archiver.Config{
		Memory:  &account.New(account.Limits{}).Jobs,
		Archive: a, Source: l, Every: time.Second, Keep: func() time.Duration { return l.keep }, BytesPerSecond: 1 << 20, Logger: slog.New(slog.NewTextHandler(l.t.Output(), nil)),
	})
}

func (l *leader) run(w *archiver.Archiver) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.Run(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}

// check restores the shard as it is now from the newest copy and the changes behind it, and compares.
func (l *leader) check(a *archive.Archive) {
	l.t.Helper()
	ctx, last := context.Background(), l.shard.Meta().Applied
	timelines, err := history.ReadTimelines(l.engine, shard, last)
	must(l.t, err)
	timeline, _, _ := timelines.At(last)
	a, err = a.AlongCut(ctx, &archive.Cut{Shards: []archive.Position{{Shard: shard, Index: last, Timeline: timeline}}})
	must(l.t, err)
	copies, err := a.Copies(ctx, shard)
	must(l.t, err)
	copies = slices.DeleteFunc(copies, func(index katakv.Index) bool { return index > last })
	if len(copies) == 0 {
		l.t.Fatal("there is no copy")
	}
	c, err := a.Copy(ctx, shard, copies[len(copies)-1])
	must(l.t, err)
	scratch := engine.NewMemory()
	r := kv.NewReplay(scratch)
	must(l.t, r.Install(shard, c.Slots, func(add func([]byte) error) error { return a.ReadCopy(ctx, c, add) }))
	if d, err := snapshot.ContentDigest(scratch, shard); err != nil || d.Sum != c.Digest {
		l.t.Errorf("the copy has digest %x, %v; it says %x", d.Sum, err, c.Digest)
	}
	must(l.t, a.Changes(ctx, shard, c.Index+1, last, func(index katakv.Index, payload []byte) error {
		_, err := r.Apply(shard, index, payload)
		return err
	}))
	must(l.t, errors.Join(r.Advance(shard, last), r.Commit()))
	want, err := snapshot.ContentDigest(l.engine, shard)
	must(l.t, err)
	if got, err := snapshot.ContentDigest(scratch, shard); err != nil || got != want {
		l.t.Errorf("restored: got %+v, %v, want %+v", got, err, want)
	}
}

// warm makes what the archive keeps for ever outside of a test's bubble.
func warm(t testing.TB) {
	a := archive.New(archivetest.New(), 1, nil)
	p, w := archive.ChangeObject{Shard: 1, First: 1, Last: 1}, archive.ChangesWriter{}
	w.Add(1, []byte("change"))
	must(t, a.WriteChanges(context.Background(), &p, &w))
	must(t, a.ReadChanges(context.Background(), p, func(katakv.Index, []byte) error { return nil }))
}

// TestArchiver writes for ten minutes. Small objects are replaced by large ones, and the history is trimmed.
func TestArchiver(t *testing.T) {
	warm(t)
	synctest.Test(t, func(t *testing.T) {
		l, store := newLeader(t), archivetest.New()
		a := archive.New(store, 1, nil)
		l.write("before", "the archive")
		stop := l.start(a)
		time.Sleep(10 * time.Second)
		l.trim(1) // the cluster has learnt of the archive
		const seconds = 600
		for i := range 5 * seconds {
			l.write(fmt.Sprint("key", i%100), fmt.Sprint(i))
			time.Sleep(time.Second / 5)
		}
		time.Sleep(2 * time.Second)
		stop()
		l.check(a)
		if objects := len(store.Names()) - 2; objects > seconds/60+60 { // without the copy's
			t.Errorf("%d objects for %d seconds", objects, seconds)
		}
		if kept := l.shard.Meta().Applied - l.shard.Meta().History.From; kept > 5*90 {
			t.Errorf("the history still has %d changes", kept)
		}
	})
}

// TestArchiverUnderFaults has a store that fails now and then or for minutes, a history that is trimmed meanwhile, and
// nodes that take over from each other, sometimes while the one before still writes.
func TestArchiverUnderFaults(t *testing.T) {
	warm(t)
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			l, store := newLeader(t), archivetest.New()
			l.trim(1)
			faults, broken := rand.New(rand.NewPCG(seed, 2)), 0.0
			store.Refuse = func(call, _ string) error {
				if faults.Float64() < broken {
					return errors.New("refused")
				}
				return nil
			}
			fail := func(share float64) {
				store.Do(func() { broken = share })
			}
			a := archive.New(store, 1, nil)
			stop := l.start(a)
			for range 400 {
				switch rng.IntN(40) {
				case 0:
					stop()
					stop = l.start(a)
				case 1:
					old := stop
					stop = l.start(a)
					defer old()
				case 2:
					fail(rng.Float64())
				case 3:
					fail(1)
				case 4, 5, 6:
					fail(0)
				case 7:
					l.mu.Lock()
					from := l.shard.Meta().Applied - katakv.Index(rng.IntN(20))
					l.mu.Unlock()
					l.trim(from)
				case 8:
					if seed%4 != 0 { // else the cluster is below the feature level of timelines
						l.elect(katakv.TimelineID(rng.Uint64()))
					}
				}
				for range rng.IntN(20) {
					l.write(fmt.Sprint("key", rng.IntN(50)), strings.Repeat("v", rng.IntN(100)))
				}
				time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)
			}
			fail(0)
			time.Sleep(5 * time.Minute)
			stop()
			if l.check(a); t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		})
	}
}
