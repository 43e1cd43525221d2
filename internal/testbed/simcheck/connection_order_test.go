package simcheck_test

import (
	"testing"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// TestConnectionOrder judges histories in which the operations of client 1 are one pipeline.
func TestConnectionOrder(t *testing.T) {
	judge := func(h check.History) error {
		for i := range h {
			if h[i].Client == 1 {
				h[i].Position = i + 1
			}
		}
		return simcheck.StrictlySerializable(h)
	}
	const (
		writes  = "1 0..9 APPEND job a; -> 2\n1 0..9 APPEND queue a; -> 2\n"
		unknown = "1 0..0 APPEND job a; -> ?\n"
	)
	order := []string{"connection order", "follows it in its pipeline"}
	checktest.Run(t, judge, []checktest.Case{
		{"the first write is seen alone", writes + "2 1..2 MGET job queue -> a; nil", nil},
		{"the second write is seen alone", writes + "2 1..2 MGET job queue -> nil a;", order},
		{"the second write is seen earlier", writes + "2 1..2 GET queue -> a;\n2 3..4 GET job -> nil", order},
		{"reads in order", "1 0..9 GET x -> nil\n1 0..9 GET y -> a;\n2 0..9 MULTI APPEND x a; ; APPEND y a; -> 2 2", nil},
		{"a read overtakes", "1 0..9 GET x -> a;\n1 0..9 GET y -> nil\n2 0..9 MULTI APPEND x a; ; APPEND y a; -> 2 2", order},
		{"a read sees a later write", "1 0..9 GET x -> a;\n1 0..0 APPEND x a; -> ?", order},
		{"a read misses an earlier write", "1 0..9 APPEND x a; -> 2\n1 0..9 GET x -> nil", order},
		{"a read overtakes an unknown write", unknown + "1 0..9 GET job -> nil\n2 10..11 GET job -> a;", nil},
		{"a write overtakes an unknown one", unknown + "1 0..9 APPEND queue a; -> 2\n2 10..11 GET job -> nil", order},
		{"both are unknown, the second is seen", unknown + "1 0..0 APPEND queue a; -> ?\n2 1..2 MGET job queue -> nil a;", order},
		{"both are unknown, none is seen", unknown + "1 0..0 APPEND queue a; -> ?\n2 1..2 MGET job queue -> nil nil", nil},
		{"a write overtakes a refused one", "1 0..9 APPEND job a; -> refused\n1 0..9 APPEND queue a; -> 2", []string{"overtook a refused"}},
		{"a read follows a refused write", "1 0..9 APPEND job a; -> refused\n1 0..9 GET job -> nil", nil},
	})
}
