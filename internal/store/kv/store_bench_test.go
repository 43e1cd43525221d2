package kv_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// BenchmarkStore executes commands that store 100,000 elements (the intersection 50,000), and tells for how long each
// step keeps a leader.
func BenchmarkStore(b *testing.B) {
	e, err := pebble.Open(b.TempDir(), pebble.Options{Fatal: func(err error) { panic(err) }})
	if err != nil {
		b.Fatal(err)
	}
	m, w := makeReplica(b, e, 1, every()), kv.NewWriter(e)
	evaluator := kv.NewEvaluator(e, m)
	run := func(op command.Operation) (steps [4]time.Duration) {
		began := time.Now()
		lap := func(i int) {
			steps[i] += time.Since(began)
			began = time.Now()
		}
		evaluator.Begin(m.Meta().Applied+1, layout.Stamp{Clock: noon, Time: noon})
		result, err := evaluator.Execute([]command.Operation{op}, kv.Options{})
		replies := result.Replies
		if err != nil || replies[0].Kind == command.ReplyError {
			b.Fatal(err, texts(replies))
		}
		lap(0)
		data, err := evaluator.Entry()
		if err != nil {
			b.Fatal(err)
		}
		evaluator.Proposed(data)
		lap(1)
		applyEntry(b, w, m, data)
		lap(2)
		evaluator.Applied(m.Meta().Applied)
		lap(3)
		return steps
	}
	for s := range 2 {
		sorted, set, places := []string{fmt.Sprintf("{t}z%d", s)}, []string{fmt.Sprintf("{t}s%d", s)}, []string{"{t}g"}
		for i := range 50_000 {
			member := fmt.Sprintf("member:%d", i*2+s)
			sorted, set = append(sorted, fmt.Sprint(i*7%1000), member), append(set, member)
			places = append(places, fmt.Sprint(float64(i%1000)/100), fmt.Sprint(float64(i)/1000), member)
		}
		for _, op := range []command.Operation{do("zadd", sorted...), do("sadd", set...), do("geoadd", places...)} {
			run(op)
		}
	}
	run(do("zunionstore", "{t}z", "2", "{t}z0", "{t}z1"))
	run(do("sunionstore", "{t}s", "{t}s0", "{t}s1"))
	for _, op := range []command.Operation{
		do("zunionstore", "{t}new", "2", "{t}z0", "{t}z1"),
		do("sunionstore", "{t}new", "{t}s0", "{t}s1"),
		do("sinterstore", "{t}new", "{t}s0", "{t}s"),
		do("zrangestore", "{t}new", "{t}z", "0", "-1"),
		do("sort", "{t}s", "alpha", "store", "{t}new"),
		do("copy", "{t}z", "{t}new", "replace"),
		do("geosearchstore", "{t}new", "{t}g", "fromlonlat", "5", "25", "byradius", "10000", "km"),
	} {
		b.Run(op.Spec.Name, func(b *testing.B) {
			b.ReportAllocs()
			var all [4]time.Duration
			for b.Loop() {
				if err := e.NewSnapshot().Close(); err != nil { // it has sorted new keys, as a flush does
					b.Fatal(err)
				}
				for i, d := range run(op) {
					all[i] += d
				}
			}
			for i, name := range []string{"execute", "entry", "apply", "applied"} {
				b.ReportMetric(float64(all[i].Milliseconds())/float64(b.N), name+"-ms")
			}
		})
	}
	if err := e.Close(); err != nil {
		b.Fatal(err)
	}
}
