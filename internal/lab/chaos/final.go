package chaos

import (
	"context"
	"errors"
	"os"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
)

// readFinalState collects the evidence at the end of a chaos run, after the faults and the clients have stopped. It
// reads every key through every node and adds the reads to e, which exposes lost writes to the checkers. It also checks
// the task clients' data, and compares the replicas' checksums.
func (st *environment) readFinalState(ctx context.Context, e *observations) {
	keys, ofStreams := keysOf(e.history), keysOfStreams(e.streams)
	complete := st.readThroughEach(ctx, func(ctx context.Context, addr string, reader int) error {
		read, err := readThrough(ctx, addr, keys, reader)
		if err != nil {
			return err
		}
		e.history = append(e.history, read...)
		read, err = readThrough(ctx, addr, ofStreams, reader)
		if err == nil {
			e.finals = append(e.finals, read)
		}
		for _, s := range e.shared {
			err = errors.Join(err, s.checkFinal(ctx, addr, st.tally))
		}
		return err
	})
	if complete {
		st.faults.logf("read %d keys through every node", len(keys)+len(ofStreams))
	}
	for _, s := range e.shared {
		if b, ok := s.workload.(*workload.Bank); ok && b.AuditOneIn == crossShardAuditOneIn {
			st.faults.logf("%d cross-shard transfers", b.Transfers)
		}
	}
	// Reads at LevelEventual must return the final values only once all replicas have caught up, so they come last.
	st.awaitEqual(ctx)
	st.readThroughEach(ctx, func(ctx context.Context, addr string, reader int) error {
		read, err := readConverged(ctx, addr, keysOf(e.relaxed), reader)
		e.converged = append(e.converged, read...)
		return err
	})
}

// readThroughEach runs the final reads of a chaos run: it calls read with each node's plain port, and a client number
// for the history. It skips nodes that a fault has stopped for good. All faults have ended by then, so a failure is a
// violation, unless the run was canceled. It reports whether all calls succeeded.
func (st *environment) readThroughEach(
	ctx context.Context, read func(ctx context.Context, addr string, reader int) error,
) bool {
	complete := true
	for _, n := range st.cluster.Nodes {
		if st.lost(n.ID) {
			continue
		}
		limit, cancel := context.WithTimeout(ctx, finalTimeout)
		err := read(limit, n.Plain, finalClient+n.ID)
		cancel()
		complete = complete && err == nil
		if err != nil && ctx.Err() == nil {
			st.tally.violate("after healing, through node %d: %v", n.ID, err)
		}
	}
	return complete
}

// keysOf returns the distinct keys of a history in the order of their first use, for the final reads.
func keysOf(h check.History) []string {
	seen := map[string]bool{}
	var keys []string
	for i := range h {
		for _, key := range h[i].Keys {
			if !seen[key] {
				seen[key] = true
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// keysOfStreams returns the streams' keys, in their order.
func keysOfStreams(streams []*stream) []string {
	var keys []string
	for _, s := range streams {
		keys = append(keys, s.Key)
	}
	return keys
}

// searchLogs records a violation for each node whose log contains a panic, a fatal error or a data race. Clients may
// not have noticed these. The nodes must have stopped.
func (st *environment) searchLogs() {
	if st.cluster == nil {
		return
	}
	for _, n := range st.cluster.Nodes {
		log, err := os.ReadFile(n.Log)
		if err != nil {
			continue // the node was never started
		}
		if alarm := alarmIn(string(log)); alarm != "" {
			st.tally.violate("node %d logged a panic or fatal error:\n%s", n.ID, alarm)
		}
	}
}
