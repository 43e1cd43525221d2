package chaos

import (
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/resptest"
)

var onlyShard = []shardSlots{{id: 1, slots: slot.Split(1)[0]}}

// fakeEnvironment has a node without a process for each function, which decides whether a write succeeds.
func fakeEnvironment(t *testing.T, progress io.Writer, accepts ...func() bool) *environment {
	t.Helper()
	st := &environment{cluster: &localcluster.Cluster{}, faults: &faultLog{progress: progress}, tally: newTally()}
	st.mu.condition = map[int]*condition{}
	for i, accept := range accepts {
		n := &localcluster.Node{ID: i + 1}
		n.Plain = resptest.Serve(t, func() resptest.Answer {
			return func(w *resp.Writer, _ [][]byte) bool {
				if accept() {
					execute(w, map[string]string{}, []string{"SET", "key", "value"})
				} else {
					w.Error("TRYAGAIN no leader")
				}
				return true
			}
		}).Addr().String()
		st.cluster.Nodes, st.mu.condition[n.ID] = append(st.cluster.Nodes, n), &condition{}
	}
	return st
}

// Node 1 rejects writes until node 2 has received one.
func TestAwaitWritesTriesNodesIndependently(t *testing.T) {
	var log strings.Builder
	var written atomic.Bool
	st := fakeEnvironment(t, &log, written.Load, func() bool {
		written.Store(true)
		return true
	})
	st.awaitWrites(t.Context(), onlyShard, LivenessLimit)
	if got := st.tally.violations(); len(got) > 0 || !strings.Contains(log.String(), "every shard accepts writes") {
		t.Errorf("got violations %q and log %q, want success", got, &log)
	}
}

func TestAwaitWritesLogsNoFalseSuccess(t *testing.T) {
	var log strings.Builder
	st := fakeEnvironment(t, &log, func() bool { return false })
	st.awaitWrites(t.Context(), onlyShard, retryPause)
	if got := st.tally.violations(); len(got) != 1 || strings.Contains(log.String(), "every shard accepts writes") {
		t.Errorf("got violations %q and log %q, want one violation and no success", got, &log)
	}
}
