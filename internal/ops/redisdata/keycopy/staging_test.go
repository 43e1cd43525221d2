package keycopy

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
)

// intercepted is a target that calls a function before each write, one at a time. An error replaces the write.
type intercepted struct {
	Target
	mu     sync.Mutex
	writes int
	before func(write int) error
}

func (i *intercepted) Transact(ctx context.Context, database int, commands [][]any) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.writes++
	if err := i.before(i.writes); err != nil {
		return err
	}
	return i.Target.Transact(ctx, database, commands)
}

func (i *intercepted) Do(ctx context.Context, database int, args []any) error {
	return i.Transact(ctx, database, [][]any{args})
}

// largeValues returns a value of each type that takes several chunks, by the name of its type.
func largeValues() map[string]dump.Value {
	values := map[string]dump.Value{"stream": {Payload: rdb.NewStream(largeStream()).Payload()}}
	for _, t := range []rdb.Type{rdb.List, rdb.Set, rdb.Hash, rdb.SortedSet} {
		v := rdb.Value{Type: t}
		for i := range 4 * dump.MaxChunkWords {
			v.Elements = append(v.Elements, fmt.Append(nil, 1_000_000+i))
		}
		values[dump.TypeName(&v)] = dump.Value{Payload: dump.Encode(&v)}
	}
	return values
}

// TestLargeValueIsReplacedAtomically replaces a key by values of all types. The key keeps its old value until the last
// write, also if the writer crashes or the staging key disappears, and nothing stays behind without a time to live.
func TestLargeValueIsReplacedAtomically(t *testing.T) {
	to, err := RedisTarget(t.Context(), remote.Server{Addr: require.Redis(t)})
	if err != nil {
		t.Fatal(err)
	}
	const database = 3
	ask := func(args ...any) string { return to.Run(t.Context(), database, [][]any{args})[0].Value.Text() }
	staged := func() (names []string) {
		for name, err := range to.Keys(t.Context(), database) {
			if err != nil {
				t.Error(err)
			}
			if name != "k" {
				names = append(names, name)
			}
		}
		return names
	}
	errCrash := errors.New("crash")
	expires := clock.Wall().Add(time.Hour).UnixMilli()
	for kind, v := range largeValues() {
		for _, test := range []struct {
			name    string
			expires int64
			fault   func(write int) error
			want    error
			stays   int // staging keys
		}{
			{name: "without expiry"},
			{name: "with expiry", expires: expires},
			{name: "expired", expires: 1},
			{name: "crash", want: errCrash, stays: 1, fault: func(write int) error {
				if write > 2 {
					return errCrash
				}
				return nil
			}},
			{name: "eviction", want: dump.ErrStagingLost, fault: func(write int) error {
				if write == 3 {
					ask("DEL", staged()[0])
				}
				return nil
			}},
		} {
			what := kind + ", " + test.name
			ask("FLUSHDB")
			ask("SET", "k", "old", "EX", 1000)
			r := &run{reader: dump.Reader{Exact: true}, config: Config{Target: &intercepted{Target: to, before: func(write int) error {
				if got := ask("GET", "k"); got != "old" {
					t.Errorf("%s: before write %d the key holds %q", what, write, got)
				}
				if test.fault == nil {
					return nil
				}
				return test.fault(write)
			}}}}
			v.Expires = test.expires
			err := r.writeChunks(t.Context(), database, read{entry: entry{key: Key{database, "k"}}, value: v})
			if !errors.Is(err, test.want) || remote.IsRefusal(err) {
				t.Fatalf("%s: got %v, want %v", what, err, test.want)
			}
			here := r.readTarget(t.Context(), database, "k")[0].Value
			if text := (dump.Reader{Exact: true}).Difference(v, here); err == nil && text != "" {
				t.Errorf("%s: the key %s", what, text)
			}
			if err != nil && ask("GET", "k") != "old" {
				t.Errorf("%s: the old value is lost", what)
			}
			if left := staged(); len(left) != test.stays || len(left) > 0 && ask("TTL", left[0]) == "-1" {
				t.Errorf("%s: got staging keys %q, want %d that expire", what, left, test.stays)
			}
		}
	}
}

func TestStagingKeysAreNotQueued(t *testing.T) {
	q, name := newQueue(1), command.StagingPrefix+"{1}a"
	if err := q.add(t.Context(), Key{0, name}, taskExtra); err != nil || q.last() != 0 {
		t.Errorf("%q is compared or deleted (%v)", name, err)
	}
}
