package backup_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv"
)

// largeFields makes a hash of several frames, each with several chunks.
const largeFields = 200

// saveLargeHash returns a backup of one shard with the keys "{k}large" and, after it, "{k}small".
func saveLargeHash(t *testing.T, expireAt int64) string {
	t.Helper()
	s := newSource(t, 1)
	args := [][]byte{[]byte("{k}large")}
	for i := range largeFields {
		args = append(args, []byte(strconv.Itoa(i)), []byte(strings.Repeat("v", 7500)))
	}
	s.execute(t, command.New("hset", args...))
	if expireAt != 0 {
		s.execute(t, command.New("pexpireat", args[0], strconv.AppendInt(nil, expireAt, 10)))
	}
	s.set(t, 0, "{k}small", "x", 0)
	return save(t, s)
}

// watchedShard is a target that executes commands as a shard does, and reads the large hash after each one.
type watchedShard struct {
	*target
	t     *testing.T
	shard *source
	// now returns the clock of the node that writes a frame. refuse says whether an operation fails.
	now    func(frame int) int64
	refuse func(operation int) bool

	mu                 sync.Mutex
	frames, operations int
}

func newWatchedShard(t *testing.T) *watchedShard {
	t.Helper()
	return &watchedShard{
		target: newTarget(), t: t, shard: newSource(t, 1),
		now: func(int) int64 { return 2000 }, refuse: func(int) bool { return false },
	}
}

func (w *watchedShard) read(name string, args ...string) command.Reply {
	op := command.New(name, []byte("{k}large"))
	for _, arg := range args {
		op.Args = append(op.Args, []byte(arg))
	}
	return w.shard.machines[0].ReadAll(w.shard.engine, []command.Operation{op}, 1000, true, 0)[0]
}

// fields returns the number of visible fields, and fails the test if the hash is partial.
func (w *watchedShard) fields() int {
	length, keys := w.read("hlen"), w.read("hkeys")
	if keys.Err != nil || int(length.Int) != len(keys.Array) || length.Int != 0 && length.Int != largeFields {
		w.t.Errorf("after %d operations the hash has length %d and %d fields (%v), want all %d or none",
			w.operations, length.Int, len(keys.Array), keys.Err, largeFields)
	}
	return len(keys.Array)
}

func (w *watchedShard) Count(context.Context) (map[uint8]int64, error) {
	meta := w.shard.machines[0].Meta()
	answers := kv.NewAnswers(w.shard.engine)
	reply := answers.Read(w.shard.machines[0], new(keyspace.CountRange(*meta.Slots)))
	page, err := keyspace.DecodeKeyPage(&reply)
	return map[uint8]int64{0: page.Count}, err
}

func (w *watchedShard) Write(_ context.Context, _ string, frame backup.Frame, choice backup.Choice) (backup.Written, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.frames++
	operations, written, err := frame.Writes(choice, w.now(w.frames))
	for _, batch := range backup.Batches(operations) {
		if err != nil {
			break
		}
		for _, op := range batch { // a shard goes on after a command that it has refused
			if w.operations++; w.refuse(w.operations) {
				err = katakv.Errorf(katakv.CodeTryAgain, "refused")
				continue
			}
			w.shard.execute(w.t, op)
			w.fields()
		}
	}
	return written, err
}

func (w *watchedShard) restore(ctx context.Context, dir string, skipDamaged bool) (*backup.Written, error) {
	return backup.Restore(ctx, dir, w, backup.RestoreOptions{
		Progress: filepath.Join(dir, "restore-test.json"), SkipDamaged: skipDamaged,
	})
}

func TestRestoreShowsNoPartialKey(t *testing.T) {
	dir := saveLargeHash(t, 0)
	plain := newWatchedShard(t)
	if _, err := plain.restore(t.Context(), dir, false); err != nil || plain.frames < 4 {
		t.Fatalf("got %d frames and %v", plain.frames, err)
	}
	last := plain.operations - 1 // of the hash
	for _, at := range []int{1, 2, last / 2, last - 1, last} {
		t.Run(fmt.Sprintf("operation %d fails", at), func(t *testing.T) {
			w := newWatchedShard(t)
			w.refuse = func(operation int) bool { return operation == at }
			if _, err := w.restore(t.Context(), dir, false); err != nil || w.fields() != largeFields {
				t.Errorf("got %d fields and %v", w.fields(), err)
			}
		})
		t.Run(fmt.Sprintf("interrupted at operation %d", at), func(t *testing.T) {
			w := newWatchedShard(t)
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			w.refuse = func(operation int) bool {
				if operation == at {
					interrupt()
				}
				return operation == at
			}
			if _, err := w.restore(ctx, dir, false); !errors.Is(err, context.Canceled) {
				t.Fatalf("got %v", err)
			}
			if _, err := w.restore(t.Context(), dir, false); err != nil || w.fields() != largeFields {
				t.Errorf("resumed: got %d fields and %v", w.fields(), err)
			}
		})
	}
}

func TestSkipDamagedDropsTheWholeKey(t *testing.T) {
	for _, eighths := range []int{1, 4, 6} {
		dir := saveLargeHash(t, 0)
		name := filepath.Join(dir, "shard-1.backup")
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		data[len(data)*eighths/8]++
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
		w := newWatchedShard(t)
		written, err := w.restore(t.Context(), dir, true)
		if err != nil || written.Records != 1 || written.Damaged != 1 || w.fields() != 0 {
			t.Errorf("damage at %d/8: got %+v, %d fields and %v; want the small key alone", eighths, written, w.fields(), err)
		}
	}
}

// Each frame may go to another node, and their clocks may disagree on whether the key has expired.
func TestKeyExpiresBetweenItsChunks(t *testing.T) {
	dir := saveLargeHash(t, 3000)
	for ahead := 1; ahead <= 3; ahead++ {
		w := newWatchedShard(t)
		w.now = func(frame int) int64 {
			if frame == ahead {
				return 4000
			}
			return 2000
		}
		if _, err := w.restore(t.Context(), dir, false); err != nil {
			t.Errorf("frame %d: %v", ahead, err)
		}
	}
}
