package chaos

import (
	"runtime"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/lab/check"
)

// searchTimeout limits the linearizability check of one group of keys.
const searchTimeout = time.Minute

// observations are the histories that are checked at the end of a run.
type observations struct {
	// history has the operations of all clients except the streams, and the final reads.
	history check.History
	// relaxed is the part of it from clients that read below LevelStrong. converged are reads at the weakest level
	// through each node, after all writes had ended.
	relaxed, converged check.History
	// streams have histories of their own. finals are the final reads of their keys, one history for each node.
	streams []*stream
	finals  []check.History
	// shared is checked by its final contents. taskSteps is the number of steps of task clients, which check their
	// replies at once.
	shared    []*sharedData
	taskSteps int
}

// checkObservations checks what the clients of a chaos run recorded: linearizability, exactly-once writes to counters
// and append logs, and the guarantees of weaker read levels. Violations go to t. The linearizability verdict, the
// number of checked operations and the time taken go to r.
func checkObservations(r *Result, e *observations, t *tally) {
	began := clock.Monotonic()
	verdict := check.Linearizable(e.history, check.LinearizableOptions{
		Timeout: searchTimeout,
		Workers: runtime.NumCPU(),
	})
	r.verdict = &verdict
	r.Checked = verdict.Operations + e.taskSteps
	if err := verdict.Failed(); err != nil {
		t.violate("%v", err)
	}
	for _, s := range e.streams {
		r.Checked += len(s.History)
	}
	checkStreams(e.streams, e.finals, t)
	r.Relaxed = checkLevels(e, t)
	r.Checked += r.Relaxed
	r.Judging = clock.Monotonic() - began
}

// checkLevels checks the history of the clients that read below LevelStrong: session guarantees, bounded staleness, the
// indexes that replies claim, and convergence. It records violations in t, and returns how many operations were served
// below LevelStrong.
func checkLevels(e *observations, t *tally) (relaxed int) {
	// Client numbers from finalClient on mark the strong reads after the run. Replicas must converge to their values.
	final := map[string]string{}
	for i := range e.history {
		if op := &e.history[i]; op.Client >= finalClient && op.Reply.Kind == check.Bulk {
			final[op.Keys[0]] = op.Reply.Bulk
		}
	}
	for _, err := range []error{
		check.Sessions(e.relaxed), check.Bounded(e.relaxed), check.Revisions(e.relaxed),
		check.Eventual(e.relaxed, e.converged, final),
	} {
		if err != nil {
			t.violate("read consistency: %v", err)
		}
	}
	for i := range e.relaxed {
		if e.relaxed[i].Served.Level != katakv.LevelStrong {
			relaxed++
		}
	}
	return relaxed
}

// alarms are the beginnings of log lines by which a process reports a failure of its own.
var alarms = []string{"panic:", "BUG:", "fatal error:", "DATA RACE"}

// alarmIn searches a node's log for a panic, a broken invariant, a fatal error or a data race. It returns the first
// such line and a few after it, for the stack trace, or "" if there is none.
func alarmIn(log string) string {
	lines := strings.Split(log, "\n")
	for i, line := range lines {
		for _, alarm := range alarms {
			if strings.HasPrefix(line, alarm) || strings.Contains(line, panics.LogMessage) {
				return strings.Join(lines[i:min(i+12, len(lines))], "\n")
			}
		}
	}
	return ""
}

// checkStreams checks the counters and append logs that the stream clients wrote during a chaos run. finals has one
// history for each node, with the final read of each stream's key. Each final value must contain every acknowledged
// write exactly once, and no reply may show that a key has shrunk.
func checkStreams(streams []*stream, finals []check.History, t *tally) {
	var written check.History
	for _, s := range streams {
		written = append(written, s.History...)
	}
	for _, read := range finals {
		for i, s := range streams {
			if err := s.Check(read[i].Reply); err != nil {
				t.violate("counters and append logs: %v", err)
			}
		}
		written = append(written, read...)
	}
	if err := check.Growth(written); err != nil {
		t.violate("counters and append logs: %v", err)
	}
}
