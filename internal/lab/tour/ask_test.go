package tour

import (
	"context"
	"strings"
	"testing"
)

// TestNobodyAnswers asks a script, whose standard input has ended, and a person who has interrupted the tour.
func TestNobodyAnswers(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for _, test := range []struct {
		ctx   context.Context
		hints int
	}{{t.Context(), 1}, {interrupted, 0}} {
		var out strings.Builder
		tour := &tour{screen: &screen{out: &out}}
		if at := tour.askForStep(test.ctx, newUserInput(strings.NewReader("")), 0); at != quit || strings.Count(out.String(), "--auto") != test.hints {
			t.Errorf("got step %d and %q, want the end and %d hints", at, out.String(), test.hints)
		}
	}
}
