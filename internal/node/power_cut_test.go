package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
	"github.com/katakv/katakv/internal/testbed/crashfs"
	"github.com/katakv/katakv/internal/testbed/require"
)

// documents is how many indexed hashes a lone node has.
const documents = 8

// lone is a whole node whose log and engine are on a simulated disk. Its other
// files are real. The node syncs those before it relies on them, so a power cut keeps them as they are.
//
// Write i stores i in document i%documents. Every third write is a transaction that also stores i in the key "twin".
type lone struct {
	*node.Node
	t       *testing.T
	dir     string
	rng     *rand.Rand
	disk    *crashfs.FS
	search  *ft.Service
	indexed bool
	// acked is the last acknowledged write, and safe the last one that no power cut may lose.
	acked, safe atomic.Int64

	mu       sync.Mutex // stops all disk operations during a cut
	beforeOp func(errorfs.Op)
	// exported has the log positions of the last snapshot.
	exported map[katakv.ShardID]katakv.Index
	remains  *remains
}

// remains is what a crash has left, and what must be in it.
type remains struct {
	disk        *crashfs.FS
	files       map[string]string
	acked, safe int64
	exported    map[katakv.ShardID]katakv.Index
}

func newLone(t *testing.T, seed uint64, shards int) *lone {
	l := &lone{t: t, dir: t.TempDir(), rng: rand.New(rand.NewPCG(seed, 0))}
	l.start(node.SyncAlways)
	t.Cleanup(func() { l.Stop() })
	l.must(l.Joiner.FormAlone(bootstrap.Options{Cluster: 7, Shards: shards}))
	l.Stop()
	disk := crashfs.New()
	_, err := vfs.Clone(vfs.Default, disk, l.dir, l.dir) // the real log and engine stay, unused
	l.must(err)
	l.disk = disk.Crash(crashfs.KeepAll, nil)
	l.start(node.SyncEverySecond)
	l.writeMany(documents)
	l.barrier(l.Sync)
	return l
}

func (l *lone) createIndex() {
	l.eventually(func() error { return replyError(l.ft("ft.create ix PREFIX 1 doc SCHEMA n NUMERIC")) })
	l.barrier(l.Sync)
	l.indexed = true
	l.checkKeys() // waits for the index
}

func (l *lone) must(err error) {
	if l.t.Helper(); err != nil {
		l.t.Fatal(err)
	}
}

func (l *lone) eventually(check func() error) {
	l.t.Helper()
	require.Eventually(l.t, patience, check)
}

func replyError(r command.Reply) error {
	if r.Err != nil {
		return r.Err
	}
	return nil
}

func (l *lone) start(mode node.SyncMode) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	l.must(err)
	cfg := node.Config{
		Dir: l.dir, Listener: listener, Cores: 1 + l.rng.IntN(3), Sync: mode, StandsAlone: true,
		TickInterval: 5 * time.Millisecond, RequestTimeout: patience, CacheBytes: 1 << 20, MemTableBytes: 256 << 10,
	}
	if cfg.UseDisk(vfs.Default); l.disk != nil {
		cfg.UseDisk(l.disk)
		l.disk.Intercept(func(op errorfs.Op) error {
			l.mu.Lock()
			defer l.mu.Unlock()
			if l.beforeOp != nil {
				l.beforeOp(op)
			}
			return nil
		})
	}
	n, err := node.Open(cfg)
	l.must(err)
	l.Node, l.search = n, ft.New(n, n.Changes, n.Search, n.Activity, &n.Memory.Searches, 1<<30)
	n.Start()
}

func (l *lone) ft(line string) command.Reply {
	args := bytes.Fields([]byte(line))
	call := ft.Call{Spec: command.Named(string(args[0])), Args: args, Protocol: 2, User: access.Default()}
	return l.search.Execute(l.t.Context(), &call)
}

// do runs commands, as a transaction if there are several, and returns the first reply.
func (l *lone) do(lines ...string) command.Reply {
	batch := router.Batch{Mode: router.Forward}
	for _, line := range lines {
		args := bytes.Fields([]byte(line))
		batch.Calls = append(batch.Calls, router.Call{Operation: command.New(string(args[0]), args[1:]...)})
	}
	if len(lines) > 1 {
		batch.Atomic = &router.Atomic{}
	}
	if l.Run(context.Background(), batch); batch.Atomic != nil && batch.Atomic.Err != nil {
		return command.ErrorReply(batch.Atomic.Err)
	}
	return batch.Calls[0].Reply
}

func (l *lone) write() error {
	i, always := l.acked.Load()+1, l.SyncStatus().Mode == node.SyncAlways
	lines := []string{fmt.Sprintf("hset doc%d n %d pad %s", i%documents, i, strings.Repeat("x", 1+int(i*677%2500)))}
	if i%3 == 0 {
		lines = append(lines, fmt.Sprint("set twin ", i))
	}
	if err := replyError(l.do(lines...)); err != nil {
		return err
	}
	if l.acked.Store(i); always {
		l.safe.Store(i)
	}
	return nil
}

func (l *lone) writeMany(n int) {
	for range n {
		l.eventually(l.write)
	}
}

// barrier runs an action that must make all earlier writes durable.
func (l *lone) barrier(action func() error) {
	acked := l.acked.Load()
	l.eventually(action)
	l.safe.Store(acked)
}

// barriers are actions that store or export state.
var barriers = []struct {
	name string
	run  func(*lone) error
}{
	{"WAITAOF", func(l *lone) error { return l.AwaitSync(l.t.Context()) }},
	{"flush", func(l *lone) error { return l.Engine().Flush() }},
	{"applied", func(l *lone) error { return l.RecordApplied() }},
	{"backup", func(l *lone) error {
		return l.Backups.Backup(l.t.Context(), []katakv.ShardID{1, 2, 3}, math.MaxInt, io.Discard)
	}},
	{"snapshot", func(l *lone) error {
		_, pinned, err := l.Backups.TakeSnapshot(l.t.Context())
		l.mu.Lock()
		defer l.mu.Unlock()
		l.exported = map[katakv.ShardID]katakv.Index{}
		for _, p := range pinned {
			l.exported[p.Shard] = p.Index
		}
		return err
	}},
}

// realFiles returns the contents of the files that are not on the simulated disk.
func (l *lone) realFiles() map[string]string {
	files := map[string]string{}
	_ = filepath.WalkDir(l.dir, func(path string, _ fs.DirEntry, _ error) error {
		if data, err := os.ReadFile(path); err == nil {
			files[path] = string(data)
		}
		return nil
	})
	return files
}

// cutLocked records what a power cut leaves now, unless there was one. With KeepAll, only the process dies.
func (l *lone) cutLocked(keep crashfs.Keep, rng *rand.Rand) {
	if l.remains != nil {
		return
	}
	r := &remains{safe: l.safe.Load(), acked: l.acked.Load(), exported: l.exported}
	for again := l.realFiles(); !maps.Equal(again, r.files); again = l.realFiles() {
		r.files = again
	}
	if keep == crashfs.KeepAll {
		r.disk, r.safe = l.disk.Clone(), r.acked
	} else {
		r.disk = l.disk.Crash(keep, rng)
	}
	l.remains = r
}

func (l *lone) cut(keep crashfs.Keep, rng *rand.Rand) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cutLocked(keep, rng)
}

// onDisk calls f before each disk operation, with mu held.
func (l *lone) onDisk(f func(errorfs.Op)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beforeOp = f
}

// recover starts the node from the remains of the cut, checks it, and returns how many acknowledged writes it has lost.
func (l *lone) recover(mode node.SyncMode) (lost int64) {
	l.Stop()
	r := l.remains
	l.disk, l.exported, l.remains, l.beforeOp = r.disk, r.exported, nil, nil
	for path := range l.realFiles() {
		l.must(os.Remove(path))
	}
	for path, data := range r.files {
		l.must(os.WriteFile(path, []byte(data), 0o600))
	}
	l.checkLog(r)
	l.start(mode)
	last := l.checkKeys()
	if last < r.safe {
		l.t.Fatalf("the node has the writes up to %d, want up to %d at least", last, r.safe)
	}
	l.acked.Store(last)
	l.safe.Store(last)
	return max(0, r.acked-last)
}

// checkLog checks that neither the engine nor a snapshot is ahead of the log.
func (l *lone) checkLog(r *remains) {
	disk := r.disk.Clone()
	log, err := raftlog.Read(filepath.Join(l.dir, "log-0"), raftlog.Options{FS: disk})
	l.must(err)
	e, err := pebble.Open(filepath.Join(l.dir, "state"), pebble.Options{FS: disk, CacheBytes: 1 << 20})
	l.must(err)
	metas, err := inventory.ListMetas(e)
	l.must(errors.Join(err, e.Close()))
	applied := make(map[raftlog.ReplicaKey]katakv.Index)
	for i := range metas {
		applied[raftlog.ReplicaKey{Shard: metas[i].Shard, Replica: metas[i].Replica}] = metas[i].Applied
	}
	for _, replica := range log.Replicas {
		last := replica.Snapshot.Index
		for _, e := range replica.Entries {
			last = katakv.Index(e.GetIndex())
		}
		flushed := applied[raftlog.ReplicaKey{Shard: replica.Shard, Replica: replica.Replica}]
		if last < max(flushed, r.exported[replica.Shard]) {
			l.t.Fatalf("%v: the log ends at %d, the engine at %d, and a snapshot at %d",
				replica.Shard, last, flushed, r.exported[replica.Shard])
		}
	}
}

// readNumber returns the number that a command reads, or 0 if there is none.
func (l *lone) readNumber(line string) int64 {
	var reply command.Reply
	l.eventually(func() error { reply = l.do(line); return replyError(reply) })
	n, _ := strconv.ParseInt(string(reply.Bulk), 10, 64)
	return n
}

// checkKeys checks that the keys and the index show a prefix of the writes, and returns the last of those.
func (l *lone) checkKeys() (last int64) {
	var values [documents]int64
	for i := range values {
		values[i] = l.readNumber(fmt.Sprintf("hget doc%d n", i))
		last = max(last, values[i])
	}
	if twin := l.readNumber("get twin"); twin != last-last%3 || slices.Min(values[:]) != last-documents+1 {
		l.t.Fatalf("no prefix of the writes: the documents have %v, and the twin %d", values, twin)
	}
	if !l.indexed {
		return last
	}
	for i, n := range values {
		var reply command.Reply
		query := fmt.Sprintf("ft.search ix @n:[%d,%d] NOCONTENT", n, n)
		l.eventually(func() error { reply = l.ft(query); return replyError(reply) })
		if len(reply.Array) != 2 || string(reply.Array[1].Bulk) != fmt.Sprint("doc", i) {
			l.t.Fatalf("%s: got %+v, want doc%d", query, reply, i)
		}
	}
	return last
}

// TestPowerCuts cuts the power at a random disk operation, while a client writes and the node flushes, exports, splits
// or stops. Some restarts change the mode, and some follow a crash of the process alone.
func TestPowerCuts(t *testing.T) {
	seeds, cuts := 2, 5
	if require.Full() {
		seeds, cuts = 40, 25
	}
	var total, lossy atomic.Int64
	t.Cleanup(func() { t.Logf("%d power cuts with everysec, of which %d lost writes", total.Load(), lossy.Load()) })
	for _, seed := range require.Seeds(t, seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			l := newLone(t, seed, 3)
			l.createIndex()
			for done := 0; done < cuts; {
				keep, next := crashfs.KeepSome, node.SyncEverySecond
				switch l.rng.IntN(10) {
				case 0:
					keep = crashfs.KeepAll
				case 1:
					next = node.SyncAlways
				}
				if keep == crashfs.KeepSome && l.SyncStatus().Mode == node.SyncEverySecond {
					done++
					total.Add(1)
				}
				if l.runUntilCut(keep); l.recover(next) > 0 {
					lossy.Add(1)
				}
			}
		})
	}
}

func (l *lone) runUntilCut(keep crashfs.Keep) {
	left, rng := l.rng.IntN(250), rand.New(rand.NewPCG(l.rng.Uint64(), 0))
	l.onDisk(func(errorfs.Op) {
		if left--; left < 0 {
			l.cutLocked(keep, rng)
		}
	})
	for range 3 {
		l.writeMany(l.rng.IntN(25))
		var client sync.WaitGroup
		client.Go(func() {
			for i := 0; i < 10 && l.write() == nil; i++ {
			}
		})
		switch pick := l.rng.IntN(len(barriers) + 2); {
		case pick < len(barriers):
			l.barrier(func() error { return barriers[pick].run(l) })
		case pick == len(barriers) && len(l.Topology().Map.Shards) < 8:
			at := katakv.Slot(l.rng.IntN(katakv.SlotCount))
			parent, _ := l.Topology().ShardAt(at)
			split := placement.SplitShard{Shard: parent.ID, Configured: parent.Configured, At: at}
			_ = l.Changes.Change(l.t.Context(), placement.Change{SplitShard: &split}) // refused during another split
		}
		client.Wait()
	}
	if l.rng.IntN(2) == 0 {
		l.barrier(func() error { l.Stop(); return nil })
	}
	l.cut(keep, rng)
}

// TestSyncBarriers loses everything unsynced right after each action that must sync.
func TestSyncBarriers(t *testing.T) {
	check := func(name string, action func(*lone)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLone(t, 1, 3)
			l.writeMany(3)
			action(l)
			l.cut(crashfs.KeepSynced, nil)
			l.recover(node.SyncEverySecond)
		})
	}
	for _, b := range barriers {
		check(b.name, func(l *lone) { l.barrier(func() error { return b.run(l) }) })
	}
	check("checkpoint", func(l *lone) {
		l.createIndex()
		l.writeMany(3)
		l.checkKeys()
		l.onDisk(func(op errorfs.Op) {
			if op.Kind == errorfs.OpFileSyncData {
				l.cutLocked(crashfs.KeepSynced, nil)
			}
		})
		l.Stop() // writes a checkpoint of the index
	})
	check("shutdown", func(l *lone) { l.barrier(func() error { l.Stop(); return nil }) })
	check("timer", func(l *lone) {
		l.barrier(func() error {
			if l.UnsyncedBytes() > 0 {
				return errors.New("the log is not synced")
			}
			return nil
		})
	})
	check("feed", func(l *lone) {
		for _, on := range []bool{true, false} {
			l.must(l.Changes.Change(l.t.Context(), placement.Change{SetFeed: &placement.SetFeed{Feed: on}}))
		}
		if status := l.SyncStatus(); status.Mode != node.SyncAlways || status.Overruled == "" {
			l.t.Errorf("after a feed: got %+v", status)
		}
		l.writeMany(3)
	})
}
