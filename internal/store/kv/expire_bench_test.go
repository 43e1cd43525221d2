package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
)

// BenchmarkExpire lets many keys expire within a minute, which passes in steps of 5 ms: how much of it a leader is busy with
// that, and for how long at a time. Requests wait for that long.
func BenchmarkExpire(b *testing.B) {
	const keys, minute, patience, step = 1_000_000, 60_000, 20_000, 5
	for _, database := range []uint8{0, 3} {
		b.Run(fmt.Sprintf("database=%d", database), func(b *testing.B) {
			e, err := pebble.Open(b.TempDir(), pebble.Options{Fatal: func(err error) { panic(err) }})
			if err != nil {
				b.Fatal(err)
			}
			l := newLeaderOf(b, e, 1, every())
			l.evaluator = kv.NewEvaluator(l.engine, l.machine)
			rng, value := rand.New(rand.NewPCG(1, 2)), strings.Repeat("v", 128)
			for at := 0; at < keys; at += 1000 {
				var ops []command.Operation
				for i := range 1000 {
					key := fmt.Sprintf("user:%08d", at+i)
					ops = append(ops, in(database, set(key, value)), in(database, do("pexpireat", key, fmt.Sprint(noon+1+rng.IntN(minute)))))
				}
				data, _ := evaluate(b, l.evaluator, l.next, noon, ops...)
				l.evaluator.Proposed(data)
				l.next++
				l.apply(b, data)
			}
			if err := e.Flush(); err != nil {
				b.Fatal(err)
			}
			l.evaluator = kv.NewEvaluator(l.engine, l.machine) // as after a change of leaders
			var busy, longest, first time.Duration
			entries, after := 0, 0
			b.ResetTimer()
			for now := int64(noon + step); now < noon+minute+patience; now += step {
				if !l.expiryDue(b, now) {
					continue
				}
				begun := time.Now()
				data, _ := l.propose(b, now)
				if data != nil {
					l.apply(b, data)
					entries++
					after = int(now - noon - minute)
				}
				took := time.Since(begun)
				busy += took
				if first == 0 {
					first = took
				} else {
					longest = max(longest, took)
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(busy.Seconds(), "s-busy")
			b.ReportMetric(first.Seconds()*1000, "ms-first")
			b.ReportMetric(longest.Seconds()*1000, "ms-longest")
			b.ReportMetric(float64(entries), "entries")
			b.ReportMetric(float64(after)/1000, "s-after-the-minute")
			if err := e.Close(); err != nil {
				b.Fatal(err)
			}
		})
	}
}
