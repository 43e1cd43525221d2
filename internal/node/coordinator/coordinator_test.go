package coordinator_test

import (
	"errors"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// TestTransactions runs clients against slots while messages get lost and nodes crash. Their transactions must take
// effect one after the other, as a whole, and those with a request id exactly once.
func TestTransactions(t *testing.T) {
	for _, faulty := range []bool{false, true} {
		for _, seed := range require.Seeds(t, 20) {
			if err := runBooks(seed, faulty); err != nil {
				t.Fatalf("seed %d, faults %v: %v", seed, faulty, err)
			}
		}
	}
}

func runBooks(seed uint64, faulty bool) error {
	w := newWorld(seed, 3)
	w.faulty = faulty
	b := newBooks(w)
	if faulty {
		w.every(2*time.Second, func() {
			if w.faulty {
				w.restart(w.nodes[w.rng.IntN(len(w.nodes))])
			}
		})
	}
	if !w.runUntil(30*time.Minute, func() bool { return b.working == 0 }) {
		return errors.New("clients wait for ever")
	}
	w.faulty = false
	if !w.runUntil(time.Minute, w.settled) {
		return errors.New("transactions stay unfinished")
	}
	b.readAll()
	if !w.runUntil(time.Minute, func() bool { return b.working == 0 }) {
		return errors.New("the keys cannot be read")
	}
	if !faulty && b.unknown > 0 {
		return errors.New("transactions have an unknown outcome without any fault")
	}
	return errors.Join(simcheck.Bank(b.history, b.accounts, 0), simcheck.StrictlySerializable(b.history))
}
