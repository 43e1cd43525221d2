package backoff_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/backoff"
)

func TestDelaysDoubleUpToTheMaximum(t *testing.T) {
	policy := backoff.Exponential{First: 3, Max: 20}
	sequence := []time.Duration{3, 6, 12, 20}
	var next time.Duration
	for retry := range 200 {
		want := sequence[min(retry, len(sequence)-1)]
		if next = policy.Next(next); next != want || policy.Delay(retry) != want {
			t.Fatalf("retry %d: got %d from Next and %d from Delay, want %d", retry, next, policy.Delay(retry), want)
		}
	}
}
