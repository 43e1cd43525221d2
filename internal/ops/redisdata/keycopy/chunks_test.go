package keycopy

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
)

// largeStream has more pending entries than one chunk, some of which the stream has no longer.
func largeStream() *rdb.Stream {
	const entries = 5000
	s := &rdb.Stream{
		LastID: rdb.ID{Ms: entries + 5}, MaxDeletedID: rdb.ID{Ms: entries + 5}, Added: entries + 10,
		Groups: []rdb.Group{{Name: []byte("a"), LastID: rdb.ID{Ms: 4000}, Read: 4001}, {Name: []byte("b"), Read: 0}},
	}
	var pending []rdb.Pending
	for i := range uint64(entries) {
		id := rdb.ID{Ms: 1 + i, Seq: i % 3}
		if i%100 != 0 {
			s.Entries = append(s.Entries, rdb.Entry{ID: id, Fields: [][]byte{
				[]byte("field"), []byte(strings.Repeat("x", int(i%50))), []byte("number"), fmt.Append(nil, i),
			}})
		}
		if i < 4000 {
			pending = append(pending, rdb.Pending{ID: id, DeliveredAt: int64(1e12 + i/500), Deliveries: 1 + i/1700})
		}
	}
	s.Groups[0].Consumers = []rdb.Consumer{
		{Name: []byte("ann"), SeenAt: 1e12, ActiveAt: 1e12, Pending: pending[:1500]},
		{Name: []byte("bob"), SeenAt: 1e12, ActiveAt: 1e12, Pending: pending[1500:]},
	}
	return s
}

func TestLargeStreamIsCopiedInChunks(t *testing.T) {
	target, err := RedisTarget(t.Context(), remote.Server{Addr: require.Redis(t)})
	if err != nil {
		t.Fatal(err)
	}
	r := &run{config: Config{Target: target, Database: remote.AllDatabases}}
	source := dump.Value{Payload: rdb.NewStream(largeStream()).Payload()}
	commands := 0
	counted := dump.Replacement{
		Key: "k", Value: &rdb.Value{Type: rdb.StreamType, Stream: largeStream()}, Parallel: 1,
		Execute: func(_ context.Context, chunk [][]any, _ bool) error {
			if commands++; len(chunk) > dump.MaxChunkWords {
				t.Errorf("a chunk has %d commands", len(chunk))
			}
			return nil
		},
	}
	if err := counted.Write(t.Context()); err != nil || commands-1 < 10 { // the last call publishes the key
		t.Errorf("the stream is written by %d chunks (%v)", commands-1, err)
	}
	for range 2 { // the second time it replaces the first one
		if err := r.writeChunks(t.Context(), 0, read{entry: entry{key: Key{0, "k"}}, value: source}); err != nil {
			t.Fatal(err)
		}
	}
	here := r.readTarget(t.Context(), 0, "k")[0]
	if here.err != nil {
		t.Fatal(here.err)
	}
	if text := r.reader.Difference(source, here.Value); text != "" {
		t.Error(text)
	}
	copied, _ := dump.Parse(here.Payload)
	if want := largeStream(); copied.Stream.Added != want.Added || copied.Stream.MaxDeletedID != want.MaxDeletedID {
		t.Errorf("got %d entries ever added and %v deleted, want %d and %v", copied.Stream.Added,
			copied.Stream.MaxDeletedID, want.Added, want.MaxDeletedID)
	}
	wantDifference := func(want string) {
		t.Helper()
		got, err := r.largeDifference(t.Context(), 0, "k", source)
		if err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	change := func(args ...any) {
		t.Helper()
		if err := target.Do(t.Context(), 0, args); err != nil {
			t.Fatal(err)
		}
	}
	wantDifference("")
	change("XACK", "k", "a", "2000-1")
	wantDifference(`whose group "a" differs`)
	change("XDEL", "k", "3000-2")
	wantDifference("entry 3000-2 differs, or is missing")
	change("XTRIM", "k", "MAXLEN", 0)
	wantDifference("4950 entries at the source, and 0 at the target")
}

func TestRefusedKeyLeavesNothing(t *testing.T) {
	addr := require.Redis(t)
	target, err := RedisTarget(t.Context(), remote.Server{Addr: addr})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := client.Dial(t.Context(), addr, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	r := &run{config: Config{Target: target, Database: remote.AllDatabases}}
	r.mu.refused = map[Key]string{}
	if _, err := conn.Do(t.Context(), "SET", "k", "an earlier value"); err != nil {
		t.Fatal(err)
	}
	module := rdb.Seal([]byte{7, 0}, 8)
	values := []read{{entry: entry{key: Key{0, "k"}, task: taskChanged}, value: dump.Value{Payload: module}}}
	if err := r.write(t.Context(), 0, values); err != nil || len(r.mu.refused) != 1 {
		t.Fatalf("got %v, and %v refused", err, r.mu.refused)
	}
	if n, err := conn.Do(t.Context(), "EXISTS", "k"); err != nil || n.Int != 0 {
		t.Errorf("the target keeps an earlier value (%v)", err)
	}
}

// busy is a target that does not answer one of the writes.
type busy struct {
	Target
	mu    sync.Mutex
	calls map[any]int
}

func (b *busy) Transact(_ context.Context, _ int, commands [][]any) (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, args := range commands {
		if b.calls[args[0]]++; args[0] == "SADD" && b.calls["SADD"] == 2 {
			err = client.ErrUnknown
		}
	}
	return err
}

func TestOnlyTheChunkWithoutAnswerIsWrittenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := rdb.NewSet(3 * dump.MaxChunkWords)
		for i := range 3 * dump.MaxChunkWords {
			set.Text(strconv.AppendInt(nil, int64(i), 10))
		}
		target := &busy{calls: map[any]int{}}
		r := &run{config: Config{Target: target, GiveUpAfter: DefaultGiveUpAfter}}
		r.mu.lastSuccess = clock.Wall()
		v := read{entry: entry{key: Key{Name: "set"}}, value: dump.Value{Payload: set.Payload()}}
		if err := r.writeChunks(t.Context(), 0, v); err != nil {
			t.Fatal(err)
		}
		if target.calls["PERSIST"] != 1 || target.calls["SADD"] != 5 {
			t.Errorf("got %v, want 5 SADD and one publication", target.calls)
		}
	})
}
