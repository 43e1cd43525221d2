package simcheck_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// TestAnomalies has a history for each anomaly, in which nothing else is wrong. Without real time, transactions overlap.
func TestAnomalies(t *testing.T) {
	checktest.Run(t, simcheck.StrictlySerializable, []checktest.Case{
		{"one after the other", "1 0..1 MULTI APPEND x a; ; APPEND y a; -> 2 2\n2 2..3 MULTI GET x ; APPEND y b; -> a; 4\n1 4..5 MGET x y -> a; a;b;", nil},
		{"overlapping, in either order", "1 0..9 MULTI GET x ; APPEND y a; -> nil 2\n2 0..9 MULTI APPEND x b; ; GET y -> 2 a;", nil},
		{"G0: each appended after the other", "1 0..9 MULTI APPEND x a; ; APPEND y a; -> 2 4\n2 0..9 MULTI APPEND x b; ; APPEND y b; -> 4 2", []string{"G0:", `appends to "x"`, `appends to "y"`}},
		{"G1a: read of a refused transaction", "1 0..1 MULTI APPEND x a; -> refused\n2 2..3 GET x -> a;", []string{"G1a"}},
		{"G1a: read of one whose watched key had changed", "1 0..1 WATCH y b; MULTI APPEND x a; -> changed\n2 2..3 GET x -> a;", []string{"G1a"}},
		{"G1b: read amid a transaction", "1 0..9 MULTI APPEND x a; ; APPEND x b; -> 2 4\n2 0..9 GET x -> a;\n2 10..11 GET x -> a;b;", []string{"G1b"}},
		{"G1c: each read the other's append", "1 0..9 MULTI APPEND x a; ; GET y -> 2 b;\n2 0..9 MULTI APPEND y b; ; GET x -> 2 a;", []string{"G1c:", "reads its append"}},
		{"G-single: read of one half", "1 0..9 MULTI APPEND x a; ; APPEND y a; -> 2 2\n2 0..9 MGET x y -> a; nil", []string{"G-single:", `whose append to "y" it does not see`}},
		{"lost update", "1 0..9 WATCH x nil MULTI APPEND x a; -> 2\n2 0..9 WATCH x nil MULTI APPEND x b; -> 4", []string{"changed between the steps"}},
		{"lost update by another key", "1 0..9 WATCH x nil MULTI APPEND y a; -> 2\n2 0..9 WATCH y nil MULTI APPEND x b; ; APPEND y c; -> 2 4", []string{"changed between the steps"}},
		{"G2: neither saw the other's append", "1 0..9 MULTI GET x ; APPEND y a; -> nil 2\n2 0..9 MULTI GET y ; APPEND x b; -> nil 2", []string{"G2:"}},
		{"G2 of three", "1 0..9 MULTI GET x ; APPEND y a; -> nil 2\n2 0..9 MULTI GET y ; APPEND z b; -> nil 2\n3 0..9 MULTI GET z ; APPEND x c; -> nil 2", []string{"G2:"}},
		{"stale read", "1 0..1 MULTI APPEND x a; -> 2\n2 2..3 GET x -> nil", []string{"G-single in real time", "begins after"}},
		{"appended before what had returned", "1 0..1 MULTI APPEND x a; -> 4\n2 2..3 MULTI APPEND x b; -> 2", []string{"G0 in real time"}},
		{"seen, then gone, of unknown outcome", "1 0..0 MULTI APPEND x a; ; APPEND y a; -> ?\n2 2..3 GET x -> a;\n2 4..5 GET y -> nil", []string{"G-single in real time"}},
		{"never seen, of unknown outcome", "1 0..0 MULTI APPEND x a; ; APPEND y a; -> ?\n2 2..3 GET x -> nil\n2 4..5 GET y -> nil", nil},
		{"seen late, of unknown outcome", "1 0..0 MULTI APPEND x a; ; APPEND y a; -> ?\n2 2..3 GET x -> nil\n2 4..5 MGET x y -> a; a;", nil},
		{"acknowledged and lost", "1 0..1 APPEND x a; -> 2\n2 0..1 APPEND x b; -> 2\n2 2..3 GET x -> b;", []string{"acknowledged, but lost"}},
		{"appended twice", "1 0..9 APPEND x a; -> 2\n2 0..9 GET x -> a;a;", []string{"appended twice"}},
		{"from nowhere", "1 0..9 APPEND x a; -> 2\n2 0..9 GET x -> b;", []string{"nobody has appended"}},
		{"reads contradict each other", "1 0..0 APPEND x a; -> ?\n2 0..0 APPEND x b; -> ?\n3 0..9 GET x -> a;\n4 0..9 GET x -> b;", []string{"contradict"}},
		{"changed between two steps", "1 0..9 APPEND x a; -> 2\n2 0..9 MULTI GET x ; GET x -> nil a;", []string{"changed between the steps"}},
		{"steps see those before them", "1 0..1 MULTI APPEND x a; ; GET x ; APPEND x b; ; GET x -> 2 a; 4 a;b;", nil},
		{"a weaker read may be stale", "1 0..1 APPEND x a; -> 2\n2 2..3 GET x -> nil @ 3 eventual", nil},
		{"other keys are ignored", "1 0..1 SET x a; -> OK\n1 2..3 APPEND x b; -> 4\n2 4..5 GET x -> nil", nil},
	})
}

// appendHistory simulates clients of a store that executes each transaction at one moment between call and return.
// Some outcomes are unknown. distort may change what happens.
func appendHistory(rng *rand.Rand, size int) check.History {
	const clients, keys = 10, 6
	var h check.History
	values := make(map[string]string)
	ends := [clients]int{}
	for i := range size {
		// Transaction i takes effect at the time 10*i.
		client := i % clients
		call := max(ends[client]+1, 10*i-rng.IntN(40))
		ends[client] = 10*i + rng.IntN(40)
		op := check.Operation{
			Client: client, Kind: check.Transaction, Multi: &check.Multi{}, Outcome: katakv.OutcomeApplied,
			Call: time.Duration(call), Return: time.Duration(ends[client]), Reply: check.Reply{Kind: check.Array},
		}
		for n := range 1 + rng.IntN(4) {
			// A key is used for a while, so that its value does not grow without limit.
			key := fmt.Sprintf("key %d.%d", i/500, rng.IntN(keys))
			step := check.Operation{Kind: check.Get, Keys: []string{key}}
			reply := check.Reply{Kind: check.Bulk, Bulk: values[key]}
			if rng.IntN(2) == 0 {
				step.Kind, step.Values = check.Append, []string{fmt.Sprintf("%d.%d;", i, n)}
				values[key] += step.Values[0]
				reply = check.Reply{Kind: check.Int, Int: int64(len(values[key]))}
			}
			op.Keys = append(op.Keys, key)
			op.Multi.Steps, op.Reply.Array = append(op.Multi.Steps, step), append(op.Reply.Array, reply)
		}
		slices.Sort(op.Keys)
		op.Keys = slices.Compact(op.Keys)
		if rng.IntN(20) == 0 {
			op.Outcome, op.Return, op.Reply = katakv.OutcomeUnknown, check.Never, check.Reply{}
		}
		h = append(h, op)
	}
	return h
}

// TestManyTransactions checks that long histories without anomalies pass, and that those of a store pass no more once
// one transaction has read an older state.
func TestManyTransactions(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		h := appendHistory(rng, 2000)
		if err := simcheck.StrictlySerializable(h); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		// Some read now misses the last append of a transaction that had returned before.
		for i := range h[1000:] {
			op := &h[1000+i]
			if op.Outcome != katakv.OutcomeApplied || op.Multi.Steps[0].Kind != check.Get || len(op.Multi.Steps) > 1 {
				continue
			}
			tokens := strings.SplitAfter(op.Reply.Array[0].Bulk, simcheck.TokenEnd)
			if len(tokens) < 10 {
				continue
			}
			op.Reply.Array[0].Bulk = strings.Join(tokens[:len(tokens)-8], "")
			break
		}
		if simcheck.StrictlySerializable(h) == nil {
			t.Errorf("seed %d: a stale read is not found", seed)
		}
	}
}

func TestSerializableInProportion(t *testing.T) {
	checktest.WantInProportion(t, 2000, func(size int) {
		if err := simcheck.StrictlySerializable(appendHistory(rand.New(rand.NewPCG(1, 1)), size)); err != nil {
			t.Error(err)
		}
	})
}
