package chaos

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/check"
)

// values are replies to an MGET; "-" stands for an absent key.
func values(texts ...string) []client.Value {
	all := make([]client.Value, len(texts))
	for i, text := range texts {
		all[i] = client.Value{Kind: client.KindBulk, Bytes: []byte(text)}
		if text == "-" {
			all[i] = client.Value{Kind: client.KindNull}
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

func TestBankSeesPartsOfTransactions(t *testing.T) {
	for _, test := range []struct{ name, before, now, want string }{
		{"not open yet", "", "- - - - -", ""},
		{"moved", "", "900 1100 1000 1000 1000", ""},
		{"opened in part", "", "1000 1000 - - -", "in part"},
		{"taken, and not given", "", "900 1000 1000 1000 1000", "4900 together, not 5000"},
		{"all gone", "1000 1000 1000 1000 1000", "- - - - -", "in part"},
		{"no number", "", "x 1000 1000 1000 1000", `holds bulk "x"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newBank(1)
			if test.before != "" {
				wantViolation(t, b.checkBalances(b.isOpen(), values(strings.Fields(test.before)...)), "")
			}
			wantViolation(t, b.checkBalances(b.isOpen(), values(strings.Fields(test.now)...)), test.want)
		})
	}
}

// A read that began before the bank was open may be judged after others have seen money there.
func TestBankJudgesByWhenAReadBegan(t *testing.T) {
	b := newBank(1)
	opened := b.isOpen()
	wantViolation(t, b.checkBalances(b.isOpen(), values("1000", "1000", "1000", "1000", "1000")), "")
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
			b := newBank(0)
			for i, outcome := range []katakv.Outcome{katakv.OutcomeApplied, katakv.OutcomeApplied, katakv.OutcomeUnknown, katakv.OutcomeNotApplied} {
				at := time.Duration(i) * time.Second
				op := check.Operation{
					Kind: check.Append, Keys: b.logs, Values: []string{strconv.Itoa(i+1) + ";"}, Call: at, Return: at, Outcome: outcome,
				}
				if outcome == katakv.OutcomeUnknown {
					op.Return = check.Never
				}
				if outcome == katakv.OutcomeApplied {
					op.Reply = check.Reply{Kind: check.Int, Int: int64(2 * (i + 1))}
				}
				b.record(&op)
			}
			wantViolation(t, b.checkFinalValues(values("1000", "1000", "1000", "1000", "1000", test.log)), test.want)
		})
	}
}

func TestMortals(t *testing.T) {
	const s = time.Second
	k := func(gone bool) *expiringKey {
		return &expiringKey{key: "k", life: 10 * s, called: s, written: 2 * s, gone: gone}
	}
	for _, test := range []struct {
		name             string
		key              *expiringKey
		there            bool
		called, returned time.Duration
		want             string
	}{
		{"alive", k(false), true, 5 * s, 6 * s, ""},
		{"gone in time", k(false), false, 11 * s, 12 * s, ""},
		{"gone too early", k(false), false, 5 * s, 6 * s, "gone after 5s"},
		{"there too long", k(false), true, 15 * s, 16 * s, "there after 13s"},
		{"read for a long time", k(false), true, 11 * s, 30 * s, ""},
		{"back", k(true), true, 11 * s, 12 * s, "is back"},
	} {
		t.Run(test.name, func(t *testing.T) {
			wantViolation(t, test.key.check(test.there, test.called, test.returned), test.want)
		})
	}
}
