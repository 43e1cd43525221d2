package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/testbed/require"
)

// numbered returns a command that ends with n copies of a form, in which # is a number that counts up from first.
func numbered(line, form string, first, n int) command.Operation {
	parts := []string{line}
	for i := range n {
		parts = append(parts, strings.ReplaceAll(form, "#", fmt.Sprint(first+i)))
	}
	return words(strings.Join(parts, " "))
}

// interrupted is an engine that may be written before each step of a read, as under a read lease.
type interrupted struct {
	*pebble.Engine
	mayWrite func() bool
	changed  bool
	scans    int
}

func (r *interrupted) step()                { r.changed = r.mayWrite() || r.changed }
func (r *interrupted) StateIsCurrent() bool { return !r.changed }

func (r *interrupted) Derived(key []byte) []byte {
	r.step()
	return r.Engine.Derived(key)
}

func (r *interrupted) KeepDerived(key, data []byte) {
	r.step()
	r.Engine.KeepDerived(key, data)
}

func (r *interrupted) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	r.step()
	r.scans++
	return r.Engine.Scan(span, visit)
}

func drawMapWrite(rng *rand.Rand) command.Operation {
	i := rng.IntN(200)
	if rng.IntN(8) == 0 { // range deletions
		return []command.Operation{
			words("del {t}h"), words("del {t}a"), words("rename {t}a {t}b"), words("sunionstore {t}a {t}a {t}b"),
			keyspace.FlushRange(slot.All, false),
		}[rng.IntN(5)]
	}
	return []command.Operation{
		numbered("hset {t}h", fmt.Sprint("f# v", i), i, 150), numbered("hdel {t}h", "f#", i, 20),
		numbered("hset {t}h", strings.Repeat("long", 20)+"# v", i, 2), numbered("hpexpire {t}h 3 fields 9", "f#", i, 9),
		numbered("sadd {t}a", "m#", i, 150), numbered("sadd {t}b", "m#", i, 150),
		numbered("srem {t}a", "m#", i, 20), words("spop {t}b 3"),
	}[rng.IntN(8)]
}

// The model is a snapshot from the beginning of each read, which has no cache.
func TestCachedMapsAnswerAsTheRecordsDo(t *testing.T) {
	e := openPebble(t, vfs.NewMem())
	defer func() { _ = e.Close() }()
	rng := rand.New(rand.NewPCG(require.Seed(t), 0))
	m, w, now := makeReplica(t, e, 1, every()), kv.NewWriter(e), int64(noon)
	mayWrite := func() bool {
		if rng.IntN(12) > 0 {
			return false
		}
		now++
		applyAt(t, w, m, now, drawMapWrite(rng))
		return true
	}
	applyAt(t, w, m, now, numbered("hset {t}h", "f# v", 0, 200), numbered("sadd {t}a", "m#", 0, 200))
	saved, hits := chunks(t, e, 1<<20), 0
	for i := range 1000 {
		if rng.IntN(50) == 0 { // after the ingestion, revisions repeat with other contents
			if _, err := install(e, every(), saved); err != nil {
				t.Fatal(err)
			}
			m, w = openState(t, e, 1), kv.NewWriter(e)
		}
		mayWrite()
		line := []string{"hgetall {t}h", "hvals {t}h", "smembers {t}a", "sinter {t}a {t}b"}[rng.IntN(4)]
		op, snapshot, r := words(line), e.NewSnapshot(), &interrupted{Engine: e, mayWrite: mayWrite}
		want, answers := read(m, snapshot, op), kv.NewAnswers(r)
		_ = snapshot.Close()
		answers.Guard(r)
		if got := answers.Read(m, &op); !r.changed && text(got) != text(want) {
			t.Fatalf("read %d, %s: got %s, want %s", i, line, text(got), text(want))
		}
		if r.scans == 0 && len(want.Array) > 256 {
			hits++
		}
	}
	if hits == 0 {
		t.Error("no large map was read from the cache")
	}
}

func TestMapThatIsTooLargeIsPackedOnlyOnce(t *testing.T) {
	l, k := withListAndSet(t, engine.NewMemory(), 1)
	data, _ := l.propose(t, noon, numbered("hset h", "f# "+strings.Repeat("v", 1000), 0, 100))
	l.apply(t, data)
	for range enoughReads {
		read(l.machine, k, words("hgetall h"))
	}
	if len(k.scans) != enoughReads+1 {
		t.Errorf("got %d scans for %d reads", len(k.scans), enoughReads)
	}
}
