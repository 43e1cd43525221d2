package indexing_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/indexing"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// fixture is one shard on Pebble, with one index and running workers.
type fixture struct {
	*indexing.Service
	t             *testing.T
	dir           string
	engine        engine.Engine
	index         *schema.Index
	shard         *kv.ShardState
	writer        *kv.Writer
	stopWorkers   func()
	scrubInterval time.Duration
	memory        *account.Account
}

// singleNode is a cluster without other nodes.
type singleNode struct{ indexing.Cluster }

func (singleNode) IndexSources(katakv.ShardID) []katakv.NodeID { return nil }

func must(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func newFixture(t *testing.T) *fixture {
	e, err := pebble.Open(t.TempDir(), pebble.Options{})
	must(t, err)
	f := &fixture{t: t, dir: filepath.Join(t.TempDir(), "search"), engine: e}
	f.memory = account.New(account.Limits{Total: 8 << 20, Jobs: 1 << 20})
	b := e.NewBatch()
	layout.WriteMeta(b, 1, &layout.Meta{Replica: 1, Slots: &slot.Split(1)[0], Applied: 1, AppliedTerm: 1})
	must(t, e.Commit(b))
	f.index, err = schema.Parse(bytes.Fields([]byte("index SCHEMA n NUMERIC t TEXT")))
	must(t, err)
	f.start()
	f.Define([]*schema.Index{f.index})
	t.Cleanup(func() { f.stop(); must(t, e.Close()) })
	f.await(0)
	return f
}

func (f *fixture) start() {
	var err error
	f.Service, err = indexing.Open(indexing.Config{
		Dir: f.dir, Engine: f.engine, MemoryBytes: 8 << 20, Logger: slog.New(slog.DiscardHandler),
		DiskNearlyFull: func() bool { return false }, Resume: func(katakv.ShardID) {}, Cluster: singleNode{},
		ScrubInterval: f.scrubInterval, Account: f.memory, DocumentBytes: 4 << 20,
	})
	must(f.t, err)
	f.shard, err = kv.Open(f.engine, 1)
	must(f.t, err)
	f.writer = kv.NewWriter(f.engine)
	f.writer.Observe(f.Service)
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() { f.Run(ctx) })
	f.stopWorkers = func() { cancel(); running.Wait() }
}

func (f *fixture) stop() {
	f.stopWorkers()
	f.Close()
}

func (f *fixture) write(keys ...int) { f.writeText("", keys...) }

func (f *fixture) writeText(text string, keys ...int) {
	e, index := kv.NewEvaluator(f.engine, f.shard), f.shard.Meta().Applied+1
	e.Begin(index, layout.Stamp{})
	for _, key := range keys {
		args := append(bytes.Fields(fmt.Appendf(nil, "%d n %d t", key, index)), []byte(text))
		_, err := e.Execute([]command.Operation{command.New("hset", args...)}, kv.Options{})
		must(f.t, err)
	}
	entry, err := e.Entry()
	must(f.t, err)
	_, err = f.writer.Apply(f.shard, index, 1, entry)
	must(f.t, errors.Join(err, f.writer.Commit()))
}

func (f *fixture) count() (documents int, err error) {
	debug.SetPanicOnFault(true)
	err = f.Read(1, f.index, func() bool { return true }, nil, func(v *indexer.View, goOn func() bool) error {
		for _, s := range v.Segments {
			if _, found := s.Find(s.Key(0)); !found || !goOn() {
				return errors.New("a segment lacks its first key")
			}
			documents += s.Documents()
		}
		return nil
	})
	return documents, err
}

// await waits until the index answers. Its first answer must be right.
func (f *fixture) await(want int) {
	f.t.Helper()
	clock.Poll(f.t.Context(), time.Millisecond, func() bool {
		got, err := f.count()
		if err == nil && got != want {
			f.t.Fatalf("got %d documents, want %d", got, want)
		}
		return err == nil
	})
}

func TestConcurrentReadersSeeEveryWrite(t *testing.T) {
	const keys = 3000
	f := newFixture(t)
	var written atomic.Int64
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for before := int64(0); before < keys && !t.Failed(); before = written.Load() {
				got, err := f.count()
				if refusal, ok := errors.AsType[*katakv.Error](err); ok && refusal.Code == katakv.CodeTryAgain {
					continue
				}
				if after := written.Load(); err != nil || int64(got) < before || int64(got) > after+1 {
					t.Errorf("got %d documents, %v; want %d to %d", got, err, before, after+1)
				}
				runtime.Gosched()
			}
		})
	}
	for i := range keys {
		f.write(i, i/2)
		written.Add(1)
		runtime.Gosched()
	}
	readers.Wait()
	f.await(keys)
	f.stop()
	f.start()
	if got, err := f.count(); got != keys || err != nil {
		t.Errorf("after a restart: got %d documents, %v", got, err)
	}
}

// damageFiles saves an index, searches its mapped files, and then changes them.
func (f *fixture) damageFiles(documents int, damage func(name string) error) {
	for i := range documents {
		f.write(i)
	}
	f.await(documents)
	clock.Poll(f.t.Context(), time.Millisecond, func() (merged bool) { // or a merge would replace the files
		must(f.t, f.Read(1, f.index, func() bool { return true }, nil, func(v *indexer.View, _ func() bool) error {
			merged = !v.Pending()
			return nil
		}))
		return merged
	})
	f.stop()
	f.start()
	f.await(documents)
	names, _ := filepath.Glob(filepath.Join(f.dir, "*.seg"))
	if damaged := slices.DeleteFunc(names, func(name string) bool { return damage(name) != nil }); len(damaged) == 0 {
		f.t.Fatal("there are no segment files")
	}
}

func TestFileTruncatedWhileMapped(t *testing.T) {
	f := newFixture(t)
	f.damageFiles(300, func(name string) error { return os.Truncate(name, 0) })
	f.await(300)
}

func TestFileWrittenWhileMapped(t *testing.T) {
	f := newFixture(t)
	f.damageFiles(300, func(name string) error {
		file, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer file.Close()
		info, err := file.Stat()
		if err == nil {
			_, err = file.WriteAt(make([]byte, info.Size()), 0)
		}
		return err
	})
	if f.await(300); f.Counts().Damaged == 0 {
		t.Error("the search has not noticed the damage")
	}
}

func TestScrubFindsDamageWithoutSearches(t *testing.T) {
	f := newFixture(t)
	f.scrubInterval = time.Millisecond
	f.damageFiles(300, os.Remove)
	clock.Poll(t.Context(), time.Millisecond, func() bool { return f.Counts().Damaged > 0 })
	f.await(300)
}

func TestWaitingQueryCanTimeOut(t *testing.T) {
	f := newFixture(t)
	f.stopWorkers()
	for i := range 30 { // enough for a query to poll goOn while it holds the state lock
		f.write(i)
	}
	ignore := func(*indexer.View, func() bool) error { return nil }
	var second error
	must(t, f.Read(1, f.index, func() bool {
		second = f.Read(1, f.index, func() bool { return false }, nil, ignore)
		return true
	}, nil, ignore))
	if second == nil {
		t.Error("the second query did not give up")
	}
}

func distinctWords(count int) string {
	var text []byte
	for i := range count {
		text = fmt.Appendf(text, "word%d ", i)
	}
	return string(text)
}

// A document that exceeds the budget is indexed into a file. One that could never fit is an indexing failure.
func TestLargeDocuments(t *testing.T) {
	f := newFixture(t)
	f.writeText(distinctWords(12_000), 1, 2)
	f.writeText(distinctWords(50_000), 3)
	f.write(4)
	f.await(3)
	f.stop()
	if used := f.memory.Used(); used != 0 {
		t.Errorf("%d bytes are still reserved", used)
	}
	f.start()
	f.Define([]*schema.Index{f.index})
	f.await(3)
}
