package simcheck_test

import (
	"testing"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestBank(t *testing.T) {
	judge := func(h check.History) error { return simcheck.Bank(h, []string{"a", "b"}, 10) }
	checktest.Run(t, judge, []checktest.Case{
		{"before and after a transfer", "1 0..1 MGET a b -> 10 nil\n1 2..3 MGET b a -> 12 -2", nil},
		{"half a transfer", "1 0..1 MGET a b -> 10 2", []string{"12 together", "should have 10"}},
		{"half a transfer on a replica", "1 0..1 MGET a b -> 8 nil @ 5 eventual", []string{"8 together"}},
		{"one account alone", "1 0..1 MGET a -> 3\n1 2..3 GET b -> 4", nil},
		{"no answer", "1 0..1 MGET a b -> refused", nil},
		{"no number", "1 0..1 MGET a b -> 10 x", []string{`account "b" has no balance`}},
	})
}
