package chaos

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Result is the result of one scenario.
type Result struct {
	Scenario string `json:"scenario"`
	Title    string `json:"title"`
	Seed     uint64 `json:"seed"`
	Nodes    int    `json:"nodes"`
	Clients  int    `json:"clients"`
	// Skipped is the reason why the scenario could not run on this machine.
	Skipped string `json:"skipped,omitempty"`
	// Trouble is an error of the test harness; then there is no verdict.
	Trouble string `json:"trouble,omitempty"`
	// Violations are the violations that were found.
	Violations []string `json:"violations"`

	Duration time.Duration `json:"duration"` // of the workload
	// Applied, Refused and Unknown count the clients' operations by outcome. Checked counts the operations that were
	// checked: those applied, writes of unknown outcome, and the final reads.
	Applied int `json:"applied"`
	Refused int `json:"refused"`
	Unknown int `json:"unknown"`
	Checked int `json:"checked"`
	// Relaxed counts the checked operations that were answered below LevelStrong. Repeated counts how often writes were
	// sent again under their request ids.
	Relaxed  int `json:"relaxed"`
	Repeated int `json:"repeated"`
	// LongestGap is the longest time in which a shard accepted no write through any node; see [environment.outages].
	LongestGap time.Duration `json:"longestGap"`
	// Recovery is the time from the end of all faults until every shard had accepted a write through every node.
	Recovery time.Duration `json:"recovery"`
	Judging  time.Duration `json:"judging"`

	Errors     map[string]int    `json:"errors"` // errors of clients, by kind
	Examples   map[string]string `json:"examples"`
	Faults     []Fault           `json:"faults"`
	Throughput []Second          `json:"throughput"`

	verdict *check.Verdict
	history check.History
	dir     string // has the files of a failed scenario
}

// Second counts the replies of one second of a run.
type Second struct {
	Applied int `json:"applied"`
	Refused int `json:"refused"`
	Unknown int `json:"unknown"`
}

// OK reports whether the scenario ran and nothing was violated.
func (r *Result) OK() bool { return r.Skipped == "" && r.Trouble == "" && len(r.Violations) == 0 }

// Verdict returns the result of a chaos scenario in a word or two, for reports. A violation takes precedence over a
// failure of the test harness (Trouble), which alone gives "no verdict".
func (r *Result) Verdict() string {
	switch {
	case r.Skipped != "":
		return "skipped"
	case len(r.Violations) > 0:
		return "VIOLATION"
	case r.Trouble != "":
		return "no verdict"
	}
	return "ok"
}

// Count returns how many faults of the given kinds were injected.
func (r *Result) Count(kinds ...FaultKind) int {
	count := 0
	for _, f := range r.Faults {
		for _, kind := range kinds {
			if f.Kind == kind {
				count++
			}
		}
	}
	return count
}

// secondsOf returns the throughput of a chaos run for the report's chart: the number of operations by outcome, for each
// second after began. An operation counts in the second of its reply. One of unknown outcome has no reply, and counts
// when it was sent.
func secondsOf(h check.History, began time.Duration) []Second {
	var seconds []Second
	for i := range h {
		at := h[i].Return
		if at == check.Never {
			at = h[i].Call
		}
		second := int((at - began) / time.Second)
		if second < 0 {
			continue
		}
		for len(seconds) <= second {
			seconds = append(seconds, Second{})
		}
		switch h[i].Outcome {
		case katakv.OutcomeApplied:
			seconds[second].Applied++
		case katakv.OutcomeUnknown:
			seconds[second].Unknown++
		default:
			seconds[second].Refused++
		}
	}
	return seconds
}

// Summary has the sums over several results.
type Summary struct {
	Scenarios, Checked, Kills, PowerCuts, Violations int
}

// Summarize adds up the results of the scenarios that were not skipped.
func Summarize(results []*Result) Summary {
	var sum Summary
	for _, r := range results {
		if r.Skipped != "" {
			continue
		}
		sum.Scenarios++
		sum.Checked += r.Checked
		sum.Kills += r.Count(FaultKill)
		sum.PowerCuts += r.Count(FaultPowerCut)
		sum.Violations += len(r.Violations)
	}
	return sum
}
