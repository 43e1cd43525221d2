package chaos

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

// The workload runs for these numbers of operations before and after the store becomes faulty. A single fault may leave
// no trace, so the second phase is long enough for more than twenty.
const (
	soundOperations = 1000
	sickOperations  = 6000
)

// TestJudgeSees lets the clients of a scenario work on a store that goes wrong in the middle: what they saw must be
// judged a violation, and a sound one's not.
func TestJudgeSees(t *testing.T) {
	for _, test := range []struct {
		name string
		sick sickness
		want string // words of a violation; none for a sound store
	}{
		{"sound", sound, ""},
		{"loses acknowledged writes", losesWrites, "not linearizable"},
		{"stale reads", staleReads, "not linearizable"},
		{"writes twice", writesTwice, "not linearizable"},
		{"internal failures", deaf, "an internal error: ERR something broke inside"},
		{"tells at the second time only", leavesDoubt, ""},
		{"answers a request anew", forgetsIDs, "was answered int"},
		{"forgets what a session saw", staleSessions, "read consistency: session"},
		{"calls old answers young", denialOfAge, "though it had been replaced by"},
		{"gives old answers new indexes", falseIndexes, "though it was replaced at"},
		{"does not converge", eventuallyNever, "in the end, but"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			f := startFake(t)
			violations, checked := workOn(t, f, test.sick)
			found := strings.Join(violations, "\n")
			if checked < sickOperations || (test.want == "") != (found == "") || !strings.Contains(found, test.want) {
				t.Errorf("%d operations checked, and the violations are %q, want %q", checked, shorten(found), test.want)
			}
		})
	}
}

// workOn runs the workload, lets the store fall ill after a while, and judges.
func workOn(t *testing.T, f *fake, s sickness) (violations []string, checked int) {
	t.Helper()
	tally := newTally()
	w := newClients(&clientsConfig{
		addresses: []placement.Addresses{f.addresses()}, shards: fourShards(), clients: 24, rate: 4000, seed: 5, tally: tally,
	})
	w.start()
	defer w.halt()
	awaitOperations(t, tally, soundOperations)
	f.fallIll(s)
	awaitOperations(t, tally, sickOperations)
	w.halt()
	seen, addr := w.observations(), f.addresses().Plain
	read := func(through func(context.Context, string, []string, int) (check.History, error), keys []string) check.History {
		h, err := through(t.Context(), addr, keys, finalClient)
		if err != nil {
			t.Fatal(err)
		}
		return h
	}
	seen.history = append(seen.history, read(readThrough, keysOf(seen.history))...)
	seen.finals = []check.History{read(readThrough, keysOfStreams(w.streams))}
	seen.converged = read(readConverged, keysOf(seen.relaxed))
	r := &Result{}
	checkObservations(r, seen, tally)
	return tally.violations(), r.Checked
}

// awaitOperations waits until the clients have completed count more operations.
func awaitOperations(t *testing.T, tally *tally, count int) {
	t.Helper()
	goal := tally.outcome(katakv.OutcomeApplied) + count
	require.Eventually(t, 2*time.Minute, func() error {
		if done := tally.outcome(katakv.OutcomeApplied); done < goal {
			return fmt.Errorf("%d of %d operations have completed", done, goal)
		}
		return nil
	})
}

func fourShards() []shardSlots {
	var shards []shardSlots
	for i, slots := range slot.Split(4) {
		shards = append(shards, shardSlots{id: katakv.ShardID(i + 1), slots: slots})
	}
	return shards
}

func shorten(text string) string { return text[:min(len(text), 500)] }
