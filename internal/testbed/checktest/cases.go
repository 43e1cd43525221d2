package checktest

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/check"
)

// WantError fails the test unless the message of err contains each of parts. Without parts, err must be nil.
func WantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	if (err != nil) != (len(parts) > 0) {
		t.Fatalf("got %v, want an error with %q", err, parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("got %q, want it to have %q", err, part)
		}
	}
}

// Case is a history in the form of Parse, and what a checker finds in it. It is an alias so that tables may omit
// the field names.
type Case = struct {
	Name, History string
	Want          []string
}

// Run runs a checker on each case.
func Run(t *testing.T, judge func(check.History) error, cases []Case) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) { WantError(t, judge(Parse(t, c.History)), c.Want...) })
	}
}
