package kv_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
)

// limit returns limits on some databases.
func limit(bytes int64, eviction placement.Eviction, databases ...uint8) *placement.DatabaseLimits {
	l := &placement.DatabaseLimits{}
	for _, database := range databases {
		l[database] = placement.DatabaseLimit{MaxBytes: bytes, Eviction: eviction}
	}
	return l
}

// measure lets somebody count what the databases hold, if the evaluator wants that.
func (l *leader) measure(t testing.TB) {
	t.Helper()
	if m := l.evaluator.Limits().BeginMeasure(l.engine.NewSnapshot); m != nil {
		l.evaluator.Limits().Measured(run(t, m))
	}
}

func run(t testing.TB, m *dbsize.Measure) *dbsize.Measured {
	t.Helper()
	measured, err := m.Run(func() bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	return measured
}

// counted returns what a new leader would count.
func (l *leader) counted(t testing.TB, limits *placement.DatabaseLimits) []kv.DatabaseSize {
	t.Helper()
	next := &leader{engine: l.engine, machine: l.machine, evaluator: kv.NewEvaluator(l.engine, l.machine)}
	next.evaluator.Limits().Set(limits)
	next.measure(t)
	sizes, _ := next.evaluator.Limits().Sizes()
	return sizes
}

// growing draws a command that changes the size of a database: of all types, small and large.
func growing(rng *rand.Rand) command.Operation {
	key, other := fmt.Sprintf("{k}%d", rng.IntN(8)), fmt.Sprintf("{k}%d", rng.IntN(8))
	text := func(most int) string { return strings.Repeat("x", rng.IntN(most)) }
	many := func(name string, of func(i int) []string) command.Operation {
		args := []string{key}
		count := []int{1, 5, 150}[rng.IntN(3)]
		for range count {
			args = append(args, of(rng.IntN(400))...)
		}
		return do(name, args...)
	}
	switch rng.IntN(23) {
	case 0, 1:
		return set(key, text(100))
	case 2:
		return set(key, text(200_000))
	case 3:
		return do("setrange", key, fmt.Sprint(rng.IntN(100_000)), text(50_000))
	case 4:
		return do("append", key, text(40_000))
	case 5:
		if rng.IntN(4) == 0 {
			return do("setrange", key, "3900000", "y") // its chunks are deleted as a range
		}
		return do("get", key)
	case 6, 7:
		return do("del", key)
	case 8:
		return do("rename", key, other)
	case 9:
		return do("copy", key, other, "replace")
	case 10:
		return do("pexpire", key, fmt.Sprint(1+rng.IntN(300)))
	case 11:
		return do("set", key, text(30), "px", fmt.Sprint(1+rng.IntN(300)))
	case 12, 13:
		return many("hset", func(i int) []string { return []string{fmt.Sprintf("field%d", i), text(60)} })
	case 14:
		return many("hdel", func(i int) []string { return []string{fmt.Sprintf("field%d", i)} })
	case 15:
		return many("sadd", func(i int) []string { return []string{fmt.Sprintf("%d%s", i, strings.Repeat("m", 20*(i%100)))} })
	case 16:
		return many("srem", func(i int) []string { return []string{fmt.Sprintf("%d%s", i, strings.Repeat("m", 20*(i%100)))} })
	case 17:
		return many("zadd", func(i int) []string { return []string{fmt.Sprint(rng.IntN(99)), fmt.Sprintf("member%d", i)} })
	case 18:
		return do("zremrangebyrank", key, "0", fmt.Sprint(rng.IntN(100)))
	case 19:
		return many("rpush", func(int) []string { return []string{text(90)} })
	case 20:
		return do("ltrim", key, fmt.Sprint(rng.IntN(50)), "-2")
	case 21:
		return do("xadd", key, "*", "field", text(3000))
	case 22:
		return do("xtrim", key, "MAXLEN", fmt.Sprint(rng.IntN(20)))
	default:
		return []command.Operation{do("getdel", key), do("persist", key), keyspace.FlushRange(slot.All, rng.IntN(2) == 0)}[rng.IntN(3)]
	}
}

// A leader must know the sizes as exactly as somebody who reads everything, whenever it began to count, and however
// many of its entries are not applied yet.
func TestSizesAreCountedExactly(t *testing.T) {
	limits := limit(1<<60, placement.NoEviction, 0, 3)
	compared := 0
	for seed := range uint64(12) {
		l, rng := newLeader(t), rand.New(rand.NewPCG(seed, 7))
		var waiting [][]byte
		var measure *dbsize.Measure
		var did []string
		now := int64(noon)
		for i := range 120 {
			if i == 20 {
				l.evaluator.Limits().Set(limits)
			}
			if m := l.evaluator.Limits().BeginMeasure(l.engine.NewSnapshot); m != nil {
				measure = m
			}
			var ops []command.Operation
			for range 1 + rng.IntN(4) {
				op := in([]uint8{0, 3}[rng.IntN(2)], growing(rng))
				ops = append(ops, op)
				did = append(did, fmt.Sprintf("%d: db %d %.60q", i, op.DB, op.Args))
			}
			now += int64(rng.IntN(100))
			if data, _ := l.propose(t, now, ops...); data != nil {
				waiting = append(waiting, data)
			}
			for len(waiting) > 0 && (rng.IntN(3) > 0 || i == 119) {
				l.apply(t, waiting[0])
				waiting = waiting[1:]
			}
			if measure != nil && rng.IntN(10) == 0 {
				l.evaluator.Limits().Measured(run(t, measure))
				measure = nil
			}
			if sizes, _ := l.evaluator.Limits().Sizes(); len(waiting) == 0 && sizes != nil {
				compared++
				if want := l.counted(t, limits); !reflect.DeepEqual(sizes, want) {
					t.Fatalf("seed %d: got %v, want %v after:\n%s", seed, sizes, want, strings.Join(did, "\n"))
				}
			}
		}
		if measure != nil {
			l.evaluator.Limits().Measured(run(t, measure))
		}
		l.measure(t)
		if sizes, _ := l.evaluator.Limits().Sizes(); !reflect.DeepEqual(sizes, l.counted(t, limits)) {
			t.Fatalf("seed %d: got %v, want %v", seed, sizes, l.counted(t, limits))
		}
	}
	if compared < 100 {
		t.Errorf("compared %d times only", compared)
	}
}

// A leader gets a new evaluator after a clock step or a split, while a count may still be running.
func TestCountOfAnEarlierEvaluatorIsIgnored(t *testing.T) {
	l, limits := newLeader(t), limit(1<<60, placement.NoEviction, 0)
	l.evaluator.Limits().Set(limits)
	outdated := run(t, l.evaluator.Limits().BeginMeasure(l.engine.NewSnapshot))
	l.evaluator = kv.NewEvaluator(l.engine, l.machine)
	l.evaluator.Limits().Set(limits)
	current := run(t, l.evaluator.Limits().BeginMeasure(l.engine.NewSnapshot))
	l.evaluator.Limits().Measured(outdated)
	if sizes, _ := l.evaluator.Limits().Sizes(); sizes != nil {
		t.Errorf("got %v from a count that lacks the entries since", sizes)
	}
	l.evaluator.Limits().Measured(current)
	if sizes, _ := l.evaluator.Limits().Sizes(); len(sizes) != 1 {
		t.Errorf("got %v after the evaluator's own count", sizes)
	}
}
