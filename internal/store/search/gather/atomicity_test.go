package gather

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search/schema"
)

type settledMap map[katakv.Slot]katakv.Index

func (m settledMap) Index(first katakv.Slot) katakv.Index     { return m[first] }
func (m settledMap) Raise(first katakv.Slot, to katakv.Index) { m[first] = max(m[first], to) }

// transactingShards are shards whose transactions each write all of them.
type transactingShards struct {
	ranges []slot.Range
	// commits reports whether a transaction precedes the next read.
	commits            func() bool
	last               katakv.Index
	settled            settledMap
	reads, runs, holds int
}

func (m *transactingShards) reply(s internode.Search) command.Reply {
	m.reads++
	if s.Hold == 0 && m.commits() {
		m.last++
	}
	r := m.ranges[slices.IndexFunc(m.ranges, func(r slot.Range) bool { return r.Contains(s.Slot) })]
	switch {
	case s.Atomic && m.last > s.Settled:
		return outcome{kind: overtaken, a: int64(m.last), b: int64(r.First)}.reply()
	case len(s.Message) == 0:
		return outcome{kind: unchanged, b: int64(r.First)}.reply()
	}
	m.runs++
	return outcome{answered, int64(r.First), int64(r.Last), fmt.Append(nil, m.last)}.reply()
}

// search runs a request of two rounds with a cluster map that has the known shards.
func (m *transactingShards) search(t *testing.T, known []slot.Range) (got rounds) {
	t.Helper()
	cluster := &placement.Map{}
	for i := range known {
		cluster.Shards = append(cluster.Shards, placement.Shard{Slots: &known[i]})
	}
	g := Gather{Index: &schema.Index{}, Request: &got, Timeout: time.Second, Settled: m.settled}
	for elapsed := time.Duration(0); ; elapsed += time.Millisecond {
		if _, needed := g.NeedsHold(); needed {
			m.holds++
			for _, r := range m.ranges {
				m.settled.Raise(r.First, m.last)
			}
			g.Held(1)
		}
		operations, err := g.Next(cluster, elapsed)
		if err != nil {
			t.Fatal(err)
		}
		if operations == nil {
			return got
		}
		var replies []command.Reply
		for i := range operations {
			s, _ := internode.SearchOf(&operations[i])
			replies = append(replies, m.reply(s))
		}
		if _, err := g.Receive(replies); err != nil {
			t.Fatal(err)
		}
	}
}

// The cluster map lacks splits in most runs, and some have more shards than a step asks at once.
func TestAnswersHaveTheSameTransactions(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		shards, rarity := 2<<random.IntN(7), 1+random.IntN(2)*random.IntN(30)
		m := transactingShards{ranges: slot.Split(shards), settled: settledMap{}}
		m.commits = func() bool { return random.IntN(rarity) == 0 }
		for _, answers := range m.search(t, slot.Split(max(shards>>random.IntN(3), 1))) {
			if len(answers) != shards || len(slices.CompactFunc(slices.Clone(answers), bytes.Equal)) != 1 {
				t.Fatalf("seed %d: got the states %q from %d shards", seed, answers, shards)
			}
		}
	}
}

func TestCostOfAtomicRounds(t *testing.T) {
	for _, c := range []struct {
		name                       string
		shards                     int
		commits                    func(read int) bool
		reads, runs, holdsPerRound int
	}{
		{"no transaction", 4, func(int) bool { return false }, 8, 8, 0},
		{"one shard", 1, func(int) bool { return true }, 2, 2, 0},
		{"a transaction before the search", 4, func(read int) bool { return read == 1 }, 12, 8, 0},
		{"steady transactions", 4, func(int) bool { return true }, 8 * (optimisticPasses + 1), 8, 1},
	} {
		m := transactingShards{ranges: slot.Split(c.shards), settled: settledMap{}}
		m.commits = func() bool { return c.commits(m.reads) }
		m.search(t, m.ranges)
		if m.reads != c.reads || m.runs != c.runs || m.holds != 2*c.holdsPerRound {
			t.Errorf("%s: got %d reads, %d runs and %d holds", c.name, m.reads, m.runs, m.holds)
		}
	}
}
