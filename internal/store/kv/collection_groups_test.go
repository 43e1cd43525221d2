package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/testbed/require"
)

// keeping is an engine that keeps all derived data, and notes its scans.
type keeping struct {
	engine.Engine
	derived map[string][]byte
	scans   []engine.Span
}

func (k *keeping) Derived(key []byte) []byte    { return k.derived[string(key)] }
func (k *keeping) KeepDerived(key, data []byte) { k.derived[string(key)] = data }

func (k *keeping) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	k.scans = append(k.scans, span)
	return k.Engine.Scan(span, visit)
}

func (k *keeping) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	k.scans = append(k.scans, span)
	return k.Engine.ScanDown(span, visit)
}

// enoughReads is after how many equal reads all groups on their way are kept.
const enoughReads = 100

// withListAndSet returns a leader that has the list "l" and the sorted set "z", both of so many elements.
func withListAndSet(t *testing.T, e engine.Engine, n int) (*leader, *keeping) {
	t.Helper()
	l := newLeaderOf(t, e, 1, every())
	l.evaluator = kv.NewEvaluator(l.engine, l.machine)
	list, set := []string{"l"}, []string{"z"}
	for i := range n {
		list, set = append(list, fmt.Sprint(i)), append(set, fmt.Sprint(i), fmt.Sprint("m", i))
	}
	data, _ := l.propose(t, noon, do("rpush", list...), do("zadd", set...))
	l.apply(t, data)
	return l, &keeping{Engine: e, derived: map[string][]byte{}}
}

func words(line string) command.Operation {
	all := strings.Fields(line)
	return do(all[0], all[1:]...)
}

// A snapshot keeps no groups, so it tells what the answers must be.
func TestKeptGroupsAnswerAsTheRecordsDo(t *testing.T) {
	e := openPebble(t, vfs.NewMem())
	defer func() { _ = e.Close() }()
	const n = 1000
	l, _ := withListAndSet(t, e, n)
	rng := rand.New(rand.NewPCG(require.Seed(t), 0))
	draw := func(forms ...string) string {
		at := []int{0, rng.IntN(n), n - 20}[rng.IntN(3)]
		numbers := strings.NewReplacer("I", fmt.Sprint(at), "J", fmt.Sprint(at+rng.IntN(200)), "N", fmt.Sprint(rng.IntN(5)))
		return numbers.Replace(forms[rng.IntN(len(forms))])
	}
	for range 100 {
		write := draw("lpop l N", "rpop l N", "lpush l a b", "rpush l c d", "lset l I x", "linsert l before I y",
			"lrem l 0 J", "zadd z J mI", "zadd z I newJ", "zrem z mI", "zpopmin z N", "zpopmax z N")
		if data, _ := l.propose(t, noon, words(write)); data != nil {
			l.apply(t, data)
		}
		snapshot := e.NewSnapshot()
		for range 3 {
			line := draw("lindex l I", "lindex l -J", "lrange l I J", "lpos l I rank -1", "zrank z mI", "zcount z I J",
				"zrange z I J withscores", "zrevrange z I J", "zrangebyscore z I J", "zrevrangebyscore z J I limit N 150")
			want := text(read(l.machine, snapshot, words(line)))
			for i := range 40 {
				if got := text(read(l.machine, e, words(line))); got != want {
					t.Fatalf("%s, read %d after %s: got %s, want %s", line, i+1, write, got, want)
				}
			}
		}
		_ = snapshot.Close()
	}
}

func TestRepeatedReadsOfACollectionNeedNoScan(t *testing.T) {
	l, k := withListAndSet(t, engine.NewMemory(), 1000)
	for _, line := range []string{
		"lindex l 500", "lindex l -1", "lrange l 0 9", "lrange l 400 700",
		"zrank z m500", "zrange z 0 9", "zrevrange z 0 9", "zrange z 400 700", "zrangebyscore z 400 410",
	} {
		clear(k.derived)
		for range enoughReads {
			k.scans = nil
			read(l.machine, k, words(line))
		}
		if len(k.scans) > 0 {
			t.Errorf("%s: %d scans", line, len(k.scans))
		}
	}
}

// The engine skips deleted elements slowly, and a queue has many of them.
func TestGroupsDoNotReachBeyondTheEndsOfAQueue(t *testing.T) {
	l, k := withListAndSet(t, engine.NewMemory(), 1000)
	var before []string
	_ = k.Engine.Scan(engine.Span{Start: []byte("c"), End: []byte("d")}, func(key, value []byte) bool {
		if string(value) == "0" || string(value) == "999" || strings.HasSuffix(string(key), "\x00m0") && len(value) == 0 {
			before = append(before, string(key))
		}
		return true
	})
	if len(before) != 3 {
		t.Fatalf("the outermost elements are %q", before)
	}
	data, _ := l.propose(t, noon, words("lpop l 300"), words("rpop l 300"), words("zpopmin z 300"))
	l.apply(t, data)
	for range enoughReads {
		for _, line := range []string{"lrange l 0 3", "lindex l -1", "zrangebyscore z 300 303"} {
			read(l.machine, k, words(line))
		}
	}
	for _, span := range k.scans {
		for _, deleted := range before {
			if span.Contains([]byte(deleted)) {
				t.Fatalf("the scan from %q to %q passes %q", span.Start, span.End, deleted)
			}
		}
	}
}

func TestGroupsOfAChangingCollectionTakeNoMemory(t *testing.T) {
	l, k := withListAndSet(t, engine.NewMemory(), 1000)
	for i := range enoughReads {
		data, _ := l.propose(t, noon, words(fmt.Sprint("lset l 500 x", i)))
		l.apply(t, data)
		read(l.machine, k, words("lindex l 500"))
	}
	bytes := 0
	for _, data := range k.derived {
		bytes += len(data)
	}
	if len(k.derived) != 2 || bytes > 20 {
		t.Errorf("%d groups in %d bytes", len(k.derived), bytes)
	}
}

// What was read while the state changed may belong to two revisions.
func TestGroupOfAStateThatHasChangedIsNotKept(t *testing.T) {
	l, k := withListAndSet(t, engine.NewMemory(), 200)
	op := words("lindex l 100")
	for range enoughReads {
		answers := kv.NewAnswers(k)
		answers.Guard(&gone{after: 1}) // the head is read first
		answers.Read(l.machine, &op)
	}
	for key, data := range k.derived {
		if len(data) > 20 {
			t.Errorf("%q has %d bytes", key, len(data))
		}
	}
}

func TestKeptElementsCountAsRead(t *testing.T) {
	l, k := withListAndSet(t, engine.NewMemory(), 5000)
	op := words("lrange l 0 -1")
	for i := 0; i == 0 || len(k.scans) > 0; i++ {
		if k.scans = nil; i == 50*enoughReads {
			t.Fatal("the list is not kept")
		}
		read(l.machine, k, op)
	}
	if replies := l.machine.ReadAll(k, []command.Operation{op}, noon, true, 0); !kv.TakesTooLong(&replies[0]) {
		t.Error("a long read holds up others")
	}
}
