package check_test

import (
	"testing"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/checktest"
)

// redisMulti is redis for transactions.
func redisMulti(before map[string]string, m *check.Multi) (map[string]string, check.Reply) {
	for _, w := range m.Watched {
		if value, found := before[w.Key]; value != w.Value || found != w.Present {
			return before, check.Reply{}
		}
	}
	state, all := before, check.Reply{Kind: check.Array}
	for _, step := range m.Steps {
		if step.Kind == check.Refuse {
			return before, check.Reply{Kind: check.ReplyError}
		}
		var reply check.Reply
		state, reply = redis(state, step)
		all.Array = append(all.Array, reply)
	}
	return state, all
}

func TestTransactions(t *testing.T) {
	const wrote = "1 0..1 MSET {g}a 1 {g}b 1 -> OK\n"
	checktest.Run(t, func(h check.History) error { return check.Linearizable(h, check.LinearizableOptions{}).Failed() }, []checktest.Case{
		{"money is moved", wrote + "1 2..9 MULTI INCRBY {g}a 3 ; INCRBY {g}b -3 -> 4 -2\n 2 3..4 MGET {g}a {g}b -> 4 -2", nil},
		{"half of it is seen", wrote + "1 2..9 MULTI INCRBY {g}a 3 ; INCRBY {g}b -3 -> 4 -2\n 2 3..4 MGET {g}a {g}b -> 4 1", []string{`INCRBY "{g}a" 3; INCRBY`}},
		{"half of it stays", wrote + "1 2..3 MULTI SET {g}a 5 ; SET {g}b 5 -> OK OK\n 2 4..5 GET {g}b -> 1", []string{`SET "{g}b" "5" -> [OK OK]`}},
		{"one of unknown outcome is whole", wrote + "1 2..3 MULTI SET {g}a 5 ; SET {g}b 5 -> ?\n 2 4..5 MGET {g}a {g}b -> 1 5", []string{"none of these can be next"}},
		{"another one comes between the steps", wrote + "1 2..9 MULTI GET {g}a ; GET {g}a -> 1 2\n 2 3..4 SET {g}a 2 -> OK", []string{"-> [\"1\" \"2\"]"}},
		{"steps see those before them", wrote + "1 2..3 MULTI SET {g}a 7 ; GET {g}a ; DEL {g}a ; GET {g}a -> OK 7 1 nil", nil},
		{"one step fails", wrote + "1 2..3 MULTI SET {g}a x ; INCRBY {g}a 1 ; SET {g}b y -> OK error OK\n 1 4..5 MGET {g}a {g}b -> x y", nil},
		{"keys without a tag", "1 2..9 MULTI SET a 5 ; SET b 5 -> OK OK\n 2 3..4 GET a -> 5\n 2 5..6 GET b -> nil", []string{`keys ["a" "b"]`}},
		{"refused and undone", wrote + "1 2..3 MULTI SET {g}a 5 ; REFUSE {g}b -> undone\n 1 4..5 MGET {g}a {g}b -> 1 1", nil},
		{"refused, and half is there", wrote + "1 2..3 MULTI SET {g}a 5 ; REFUSE {g}b -> undone\n 1 4..5 MGET {g}a {g}b -> 5 1", []string{"REFUSE"}},
		{"refused without reason", wrote + "1 2..3 MULTI SET {g}a 5 -> undone", []string{"error"}},
		{"watched and unchanged", wrote + "1 2..3 WATCH {g}b 1 MULTI SET {g}a 5 -> OK\n 1 4..5 GET {g}a -> 5", nil},
		{"watched and changed", wrote + "2 2..3 SET {g}b 2 -> OK\n 1 4..5 WATCH {g}b 1 MULTI SET {g}a 5 -> changed\n 1 6..7 GET {g}a -> 1", nil},
		{"change not seen", wrote + "2 2..3 SET {g}b 2 -> OK\n 1 4..5 WATCH {g}b 1 MULTI SET {g}a 5 -> OK", []string{`WATCH "{g}b" "1" MULTI`}},
		{"change invented", wrote + "1 4..5 WATCH {g}b 1 MULTI SET {g}a 5 -> changed", []string{"-> nil"}},
		{"watched and absent", "1 0..1 WATCH {g}b nil MULTI SET {g}b 5 -> OK\n 1 4..5 WATCH {g}b nil MULTI SET {g}b 6 -> changed", nil},
		{"two of one state win", wrote + "1 2..9 WATCH {g}a 1 MULTI SET {g}a 5 -> OK\n 2 2..9 WATCH {g}a 1 MULTI SET {g}a 6 -> OK", []string{"WATCH"}},
	})
}

// TestTransactionsAtLevels looks at what checkers of stale reads know of the writes of transactions.
func TestTransactionsAtLevels(t *testing.T) {
	const wrote = "1 0..1 MULTI SET k a ; SET k b ; DEL j -> OK OK 1 @ 5 s1\n"
	checktest.Run(t, check.Sessions, []checktest.Case{
		{"its last write", wrote + "1 2..3 MGET k j -> b nil @ 5 session s1", nil},
		{"nothing of it", "2 0..0 SET k z -> OK @ 4\n" + wrote + "1 2..3 GET k -> z @ 5 session s1", []string{"written at index 4"}},
		{"absent", wrote + "1 2..3 GET k -> nil @ 5 session s1", []string{"absent, though"}},
		{"absent by one of unknown outcome", wrote + "2 2..3 MULTI DEL k -> ?\n 1 2..3 GET k -> nil @ 5 session s1", nil},
		{"undone at an older index", wrote + "1 2..3 MULTI SET k c ; REFUSE k -> undone @ 5 s1", nil},
	})
	checktest.Run(t, func(h check.History) error { return check.Eventual(h, nil, nil) }, []checktest.Case{
		{"written in it", wrote + "2 2..3 GET k -> a @ 1 eventual", nil},
		{"counted from a number", "1 0..1 MULTI SET k 70 ; INCRBY k 7 -> OK 77\n 2 2..3 GET k -> 77 @ 1 eventual", nil},
		{"counted from more", "1 0..1 MULTI SET k 70 ; INCRBY k 7 -> OK 77\n 2 2..3 GET k -> 78 @ 1 eventual", []string{"nobody had written"}},
	})
}
