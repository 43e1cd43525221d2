package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
)

// instant orders the calls and returns of all contenders.
type instant int64

// tenure is one acquisition of the lock, and what its holder has written.
type tenure struct {
	token           katakv.Revision
	asked, acquired instant
	writes          []guardedWrite
}

// guardedWrite is a transaction that appends its id to some lists, the ledgers.
type guardedWrite struct {
	id      string
	ledgers []string
	began   instant
	// Neither is set if the outcome is unknown.
	committed, rejected bool
}

// verifyLock checks the tenures of one lock against each other, and against the final contents of the ledgers.
func verifyLock(tenures []*tenure, ledgers map[string][]string) error {
	for _, earlier := range tenures {
		for _, later := range tenures {
			err := verifyPair(earlier, later)
			if err != nil {
				return err
			}
		}
	}
	tokens, places := map[string]katakv.Revision{}, map[string][]string{}
	for _, held := range tenures {
		for _, w := range held.writes {
			tokens[w.id] = held.token
		}
	}
	for ledger, ids := range ledgers {
		for i, id := range ids {
			places[id] = append(places[id], ledger)
			if i > 0 && tokens[id] < tokens[ids[i-1]] {
				return fmt.Errorf("%s has a write with token %v after one with token %v", ledger, tokens[id], tokens[ids[i-1]])
			}
		}
	}
	for _, held := range tenures {
		for _, w := range held.writes {
			found := slices.Sorted(slices.Values(places[w.id]))
			isComplete, isAbsent := slices.Equal(found, w.ledgers), len(found) == 0
			isExplained := isComplete && !w.rejected || isAbsent && !w.committed
			if !isExplained {
				return fmt.Errorf("the write %+v is in the ledgers %q", w, found)
			}
		}
	}
	return nil
}

func verifyPair(a, b *tenure) error {
	switch {
	case a == b:
		return nil
	case a.token == b.token:
		return fmt.Errorf("two holders have the token %v", a.token)
	case a.token > b.token && a.acquired < b.asked:
		return fmt.Errorf("the token %v was issued after %v", b.token, a.token)
	case a.token > b.token:
		return nil
	}
	for _, w := range a.writes {
		if w.committed && w.began > b.acquired {
			return fmt.Errorf("a write with token %v has committed, although %v was issued before it began", a.token, b.token)
		}
	}
	return nil
}

func TestLockVerdicts(t *testing.T) {
	tests := []struct {
		words  string // of the error; empty for a valid history
		damage func(first, second *tenure, ledgers map[string][]string)
	}{
		{"", func(_, _ *tenure, _ map[string][]string) {}},
		{"two holders", func(first, second *tenure, _ map[string][]string) { second.token = first.token }},
		{"was issued after", func(first, _ *tenure, _ map[string][]string) { first.token = 9 }},
		{"has committed", func(first, _ *tenure, _ map[string][]string) { first.writes[0].began = 7 }},
		{"after one with token", func(_, _ *tenure, ledgers map[string][]string) { slices.Reverse(ledgers["b"]) }},
		{"is in the ledgers", func(_, _ *tenure, ledgers map[string][]string) { ledgers["a"] = nil }},
		{"is in the ledgers", func(_, _ *tenure, ledgers map[string][]string) { ledgers["a"] = []string{"x", "x"} }},
		{"is in the ledgers", func(_, _ *tenure, ledgers map[string][]string) { ledgers["a"] = []string{"x", "late"} }},
	}
	for i, test := range tests {
		first := &tenure{token: 1, asked: 1, acquired: 2, writes: []guardedWrite{
			{id: "x", ledgers: []string{"a", "b"}, began: 3, committed: true},
			{id: "late", ledgers: []string{"a"}, began: 8, rejected: true},
		}}
		second := &tenure{token: 2, asked: 4, acquired: 5, writes: []guardedWrite{{id: "y", ledgers: []string{"b"}, began: 6}}}
		ledgers := map[string][]string{"a": {"x"}, "b": {"x", "y"}}
		test.damage(first, second, ledgers)
		err := verifyLock([]*tenure{first, second}, ledgers)
		isExpected := (err == nil) == (test.words == "") && strings.Contains(fmt.Sprint(err), test.words)
		if !isExpected {
			t.Errorf("history %d: got %v, want %q", i, err, test.words)
		}
	}
}
