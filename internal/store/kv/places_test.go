package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// places is a replica on Pebble, which answers reads as a leader does for clients.
type places struct {
	engine    *pebble.Engine
	shard     *kv.ShardState
	evaluator *kv.Evaluator
	writer    *kv.Writer
	answers   kv.Answers
}

func newPlaces(t testing.TB) *places {
	t.Helper()
	e, err := pebble.Open(t.TempDir(), pebble.Options{Fatal: func(err error) { panic(err) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	m := makeReplica(t, e, 1, every())
	return &places{engine: e, shard: m, evaluator: kv.NewEvaluator(e, m), writer: kv.NewWriter(e), answers: kv.NewAnswers(e)}
}

func (p *places) write(t testing.TB, op command.Operation) {
	t.Helper()
	p.evaluator.Begin(p.shard.Meta().Applied+1, layout.Stamp{Clock: noon, Time: noon})
	result, err := p.evaluator.Execute([]command.Operation{op}, kv.Options{})
	replies := result.Replies
	if err != nil || replies[0].Kind == command.ReplyError {
		t.Fatal(err, texts(replies))
	}
	data, err := p.evaluator.Entry()
	if err != nil {
		t.Fatal(err)
	}
	p.evaluator.Proposed(data)
	applyEntry(t, p.writer, p.shard, data)
	p.evaluator.Applied(p.shard.Meta().Applied)
}

func (p *places) read(op command.Operation) command.Reply {
	p.answers.From(p.engine)
	return p.answers.Read(p.shard, &op)
}

// TestPlacesFollowChanges finds elements of a sorted set again and again while it changes: what the engine keeps for
// such reads must not outlive a change.
func TestPlacesFollowChanges(t *testing.T) {
	p, random := newPlaces(t), rand.New(rand.NewPCG(1, 1))
	var members []string
	for range 150 {
		change := []string{"z"}
		for range 1 + random.IntN(20) {
			member := fmt.Sprintf("%05d", random.IntN(100_000))
			if at, found := slices.BinarySearch(members, member); !found {
				members = slices.Insert(members, at, member)
			}
			change = append(change, "0", member)
		}
		p.write(t, do("zadd", change...))
		if len(members) > 700 {
			p.write(t, do("zremrangebyrank", "z", "100", "299"))
			members = slices.Delete(members, 100, 300)
		}
		at := random.IntN(len(members))
		want := ""
		for _, member := range members[at:min(at+3, len(members))] {
			want += fmt.Sprintf("%q; ", member)
		}
		for range 4 {
			if r := p.read(do("zrank", "z", members[at])); r.Int != int64(at) {
				t.Fatalf("rank of %s among %d: got %d, want %d", members[at], len(members), r.Int, at)
			}
			r := p.read(do("zrange", "z", fmt.Sprint(at), fmt.Sprint(at+2)))
			if got := texts(r.Array); got != want {
				t.Fatalf("from %d of %d: got %s, want %s", at, len(members), got, want)
			}
		}
	}
}

// BenchmarkPlaces finds places in sorted sets and lists, and elements at places.
func BenchmarkPlaces(b *testing.B) {
	p, random := newPlaces(b), rand.New(rand.NewPCG(1, 1))
	member := func(n int) string { return fmt.Sprintf("member%05d", n) }
	for _, size := range []int{10, 1000, 100_000} {
		sorted, list := fmt.Sprintf("{t}z%d", size), fmt.Sprintf("{t}l%d", size)
		for from := 0; from < size; from += 1000 {
			scores, elements := []string{sorted}, []string{list}
			for n := from; n < min(from+1000, size); n++ {
				scores, elements = append(scores, fmt.Sprint(n), member(n)), append(elements, member(n))
			}
			p.write(b, do("zadd", scores...))
			p.write(b, do("rpush", elements...))
		}
		if err := p.engine.Flush(); err != nil {
			b.Fatal(err)
		}
		for _, read := range []struct {
			name string
			of   func(n int) command.Operation
		}{
			{"zrank", func(n int) command.Operation { return do("zrank", sorted, member(n)) }},
			{"zrange", func(n int) command.Operation { return do("zrange", sorted, fmt.Sprint(n), fmt.Sprint(n+9)) }},
			{"lindex", func(n int) command.Operation { return do("lindex", list, fmt.Sprint(n)) }},
			{"zscore", func(n int) command.Operation { return do("zscore", sorted, member(n)) }},
		} {
			b.Run(fmt.Sprintf("%s/%d", read.name, size), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if r := p.read(read.of(random.IntN(size))); r.Kind == command.ReplyError || r.Kind == command.ReplyNil {
						b.Fatal(texts([]command.Reply{r}))
					}
				}
			})
		}
	}
}
