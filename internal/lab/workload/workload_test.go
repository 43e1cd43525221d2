package workload

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// values are replies to an MGET; "-" stands for an absent key.
func values(texts ...string) []check.Reply {
	all := make([]check.Reply, len(texts))
	for i, text := range texts {
		all[i] = check.Reply{Kind: check.Bulk, Bulk: text}
		if text == "-" {
			all[i] = check.Reply{}
		}
	}
	return all
}

func wantViolation(t *testing.T, err error, want string) {
	t.Helper()
	if (want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func newBank() *Bank { return &Bank{Accounts: strings.Fields("a b c d e"), Logs: []string{"log"}} }

func TestBankSeesPartsOfTransactions(t *testing.T) {
	for _, test := range []struct{ name, before, now, want string }{
		{"not open yet", "", "- - - - -", ""},
		{"moved", "", "900 1100 1000 1000 1000", ""},
		{"opened in part", "", "1000 1000 - - -", "is missing"},
		{"taken, and not given", "", "900 1000 1000 1000 1000", "total 4900, expected 5000"},
		{"all gone", "1000 1000 1000 1000 1000", "- - - - -", "is missing"},
		{"no number", "", "x 1000 1000 1000 1000", `not a number: ["x"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBank()
			if test.before != "" {
				wantViolation(t, b.checkBalances(b.opened, values(strings.Fields(test.before)...)), "")
			}
			wantViolation(t, b.checkBalances(b.opened, values(strings.Fields(test.now)...)), test.want)
		})
	}
}

// A read that began before the bank was open may be judged after others have seen money there.
func TestBankJudgesByWhenAReadBegan(t *testing.T) {
	b := newBank()
	opened := b.opened
	wantViolation(t, b.checkBalances(b.opened, values("1000", "1000", "1000", "1000", "1000")), "")
	wantViolation(t, b.checkBalances(opened, values("-", "-", "-", "-", "-")), "")
}

func TestBankCountsTransactions(t *testing.T) {
	for _, test := range []struct{ name, log, want string }{
		{"each once", "1;2;", ""},
		{"one of unknown outcome", "1;2;3;", ""},
		{"acknowledged and lost", "1;", "acknowledged, but"},
		{"executed twice", "1;2;2;", "appended twice"},
		{"executed though a watched key had changed", "1;2;4;", "refused, but"},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBank()
			for i, outcome := range []katakv.Outcome{katakv.OutcomeApplied, katakv.OutcomeApplied, katakv.OutcomeUnknown, katakv.OutcomeNotApplied} {
				at := time.Duration(i) * time.Second
				op := check.Operation{
					Kind: check.Append, Keys: b.Logs, Values: []string{strconv.Itoa(i+1) + ";"}, Call: at, Return: at, Outcome: outcome,
				}
				if outcome == katakv.OutcomeUnknown {
					op.Return = check.Never
				}
				if outcome == katakv.OutcomeApplied {
					op.Reply = check.Reply{Kind: check.Int, Int: int64(2 * (i + 1))}
				}
				b.history = append(b.history, op)
			}
			b.final = values("1000", "1000", "1000", "1000", "1000", test.log)
			wantViolation(t, b.Check(), test.want)
		})
	}
}

func TestExpiringKey(t *testing.T) {
	const s = time.Second
	k := func(misses int) *ExpiringKey {
		return &ExpiringKey{Key: "k", TTL: 10 * s, Call: s, Return: 2 * s, Misses: misses}
	}
	for _, test := range []struct {
		name             string
		key              *ExpiringKey
		there            bool
		called, returned time.Duration
		want             string
	}{
		{"alive", k(0), true, 5 * s, 6 * s, ""},
		{"gone in time", k(0), false, 11 * s, 12 * s, ""},
		{"gone too early", k(0), false, 5 * s, 6 * s, "gone after 5s"},
		{"there too long", k(0), true, 15 * s, 16 * s, "exists after 13s"},
		{"read for a long time", k(0), true, 11 * s, 30 * s, ""},
		{"back", k(1), true, 11 * s, 12 * s, "reappeared"},
	} {
		t.Run(test.name, func(t *testing.T) {
			wantViolation(t, test.key.Observe(test.there, test.called, test.returned), test.want)
		})
	}
}

func TestLeaderboardReplies(t *testing.T) {
	number := func(n int64) check.Reply { return check.Reply{Kind: check.Int, Int: n} }
	for _, test := range []struct {
		name, pairs          string
		rank, reverse, count int64
		want                 string
	}{
		{"consistent", "a 1 b 2", 0, 1, 2, ""},
		{"unsorted", "a 2 b 1", 0, 1, 2, "sorted after"},
		{"wrong count", "a 1 b 2", 0, 1, 3, "counts 3"},
		{"wrong rank", "a 1 b 2", 1, 1, 2, "should have rank 0"},
		{"wrong reverse rank", "a 1 b 2", 0, 0, 2, "should have rank 0"},
		{"rank of an absent player", "b 2", 0, 0, 1, "no score"},
	} {
		t.Run(test.name, func(t *testing.T) {
			pairs := check.Reply{Kind: check.Array, Array: values(strings.Fields(test.pairs)...)}
			_, err := parseScores("a", []check.Reply{pairs, number(test.rank), number(test.reverse), number(test.count)})
			wantViolation(t, err, test.want)
		})
	}
}

func TestLeaderboardCountsIncrements(t *testing.T) {
	for score, want := range map[string]string{"1": "", "": "counts 0", "0": "counts 0", "2": "counts 2"} {
		l := &Leaderboard{Players: 2, scores: map[string]string{player(0): score, player(1): "0"}}
		l.history = check.History{{
			Kind: check.IncrBy, Keys: []string{player(0)}, Delta: 1, Outcome: katakv.OutcomeApplied,
			Reply: check.Reply{Kind: check.Int, Int: 1},
		}}
		wantViolation(t, l.Check(), want)
	}
}
