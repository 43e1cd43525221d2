package chaos

import (
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

// maxViolations bounds how many violations a run records in words.
const maxViolations = 50

// tally counts outcomes, errors and violations of all clients while they run.
type tally struct {
	mu struct {
		sync.Mutex
		outcomes   [3]int // by katakv.Outcome
		repeats    int
		errors     map[string]int
		examples   map[string]string
		violations []string
		dropped    int // violations beyond maxViolations
	}
}

func newTally() *tally {
	t := &tally{}
	t.mu.errors, t.mu.examples = map[string]int{}, map[string]string{}
	return t
}

// count counts the outcome of an operation.
func (t *tally) count(outcome katakv.Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.outcomes[outcome]++
}

// outcome returns how many operations have had an outcome so far.
func (t *tally) outcome(outcome katakv.Outcome) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.outcomes[outcome]
}

// countRetry counts a write that was sent again under its request id.
func (t *tally) countRetry() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.repeats++
}

// repeats returns how often writes were sent again under their request ids.
func (t *tally) repeats() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.repeats
}

// countError counts a test client's error by kind for the report, and keeps the last one as an example. The kind is the
// prefix of an error reply, or how the connection failed.
func (t *tally) countError(err error) {
	kind := "connection"
	var broken *client.ConnError
	var refused *client.ReplyError
	switch {
	case errors.As(err, &refused):
		kind = refused.Prefix
	case errors.As(err, &broken) && broken.Timeout():
		kind = "timeout"
	case errors.As(err, &broken) && broken.Doing == "dial":
		kind = "dial"
	}
	t.mu.Lock()
	t.mu.errors[kind]++
	t.mu.examples[kind] = err.Error()
	t.mu.Unlock()
	// Faults cause replies with specific prefixes, such as CLUSTERDOWN. A generic ERR to a valid command is a bug.
	if kind == "ERR" {
		t.violate("a node returned an internal error: %v", err)
	}
}

// violate records that the cluster broke a guarantee, which fails the scenario. Beyond maxViolations it only counts.
func (t *tally) violate(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.mu.violations) == maxViolations {
		t.mu.dropped++
		return
	}
	t.mu.violations = append(t.mu.violations, fmt.Sprintf(format, args...))
}

// violations returns the recorded violations.
func (t *tally) violations() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := append([]string(nil), t.mu.violations...)
	if t.mu.dropped > 0 {
		all = append(all, fmt.Sprintf("and %d more", t.mu.dropped))
	}
	return all
}

// failures returns the number of errors of each kind, and one example of each.
func (t *tally) failures() (counts map[string]int, examples map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.mu.errors), maps.Clone(t.mu.examples)
}
