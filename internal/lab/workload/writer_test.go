package workload

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// TestWritersAreJudged has each attempt come to its end in some way, and then finds a value.
func TestWritersAreJudged(t *testing.T) {
	t.Parallel()
	const applied, refused, unknown = katakv.OutcomeApplied, katakv.OutcomeNotApplied, katakv.OutcomeUnknown
	for _, test := range []struct {
		name     string
		kind     check.Kind
		outcomes []katakv.Outcome
		replies  []int64 // to those that were acknowledged
		value    string
		want     string // a part of the complaint; empty: none
	}{
		{"last acknowledged", check.Set, []katakv.Outcome{applied, unknown, applied}, nil, "3", ""},
		{"unknown came last", check.Set, []katakv.Outcome{applied, unknown}, nil, "2", ""},
		{"unknown came late", check.Set, []katakv.Outcome{applied, unknown, applied}, nil, "2", ""},
		{"unknown never came", check.Set, []katakv.Outcome{applied, unknown}, nil, "1", ""},
		{"lost", check.Set, []katakv.Outcome{applied, unknown, applied}, nil, "1", "linearizable"},
		{"all lost", check.Set, []katakv.Outcome{refused, applied, refused}, nil, "", "linearizable"},
		{"refused, but there", check.Set, []katakv.Outcome{applied, unknown, refused}, nil, "3", "linearizable"},
		{"never sent", check.Set, []katakv.Outcome{applied}, nil, "7", "linearizable"},

		{"counted once each", check.IncrBy, []katakv.Outcome{applied, refused, applied}, []int64{1, 2}, "2", ""},
		{"unknown counts", check.IncrBy, []katakv.Outcome{applied, unknown, applied}, []int64{1, 3}, "3", ""},
		{"unknown does not count", check.IncrBy, []katakv.Outcome{applied, unknown, applied}, []int64{1, 2}, "2", ""},
		{"one lost", check.IncrBy, []katakv.Outcome{applied, refused, applied}, []int64{1, 2}, "1", "after 2 acknowledged"},
		{"refused, but counted", check.IncrBy, []katakv.Outcome{applied, refused}, []int64{1}, "2", "after 1 acknowledged"},
		{"two with one count", check.IncrBy, []katakv.Outcome{applied, applied}, []int64{1, 1}, "2", "answered alike"},

		{"in order", check.Append, []katakv.Outcome{applied, refused, applied}, []int64{1, 2}, "13", ""},
		{"unknown appended late", check.Append, []katakv.Outcome{unknown, applied}, []int64{1}, "21", ""},
		{"record lost", check.Append, []katakv.Outcome{applied, refused, applied}, []int64{1, 2}, "1", "not in the final value"},
		{"twice", check.Append, []katakv.Outcome{unknown}, nil, "11", "appended twice"},
		{"refused, but recorded", check.Append, []katakv.Outcome{refused}, nil, "1", "refused, but"},
		{"out of place", check.Append, []katakv.Outcome{unknown, applied}, []int64{1}, "12", "where the reply says"},
		{"torn", check.Append, []katakv.Outcome{applied}, []int64{1}, "0", "begins no token"},
	} {
		t.Run(test.name, func(t *testing.T) {
			w, replies := &Writer{Key: "k", Kind: test.kind}, test.replies
			for i, outcome := range test.outcomes {
				op := check.Operation{Kind: test.kind, Keys: []string{"k"}, Call: time.Duration(2 * i), Return: time.Duration(2*i + 1), Outcome: outcome}
				if test.kind == check.IncrBy {
					op.Delta = 1
				} else {
					op.Values = []string{fmt.Sprint(i + 1)}
				}
				switch {
				case outcome == unknown:
					op.Return = check.Never
				case outcome == applied && test.kind == check.Set:
					op.Reply = check.Reply{Kind: check.OK}
				case outcome == applied:
					op.Reply, replies = check.Reply{Kind: check.Int, Int: replies[0]}, replies[1:]
				}
				w.History = append(w.History, op)
			}
			value := check.Reply{}
			if test.value != "" {
				value = check.Reply{Kind: check.Bulk, Bulk: test.value}
			}
			if err := w.Check(value); (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}
