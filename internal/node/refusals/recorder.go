package refusals

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

// Connection stands for the command if a limit applies to a whole connection, or the command is not known.
const Connection = "connection"

const (
	// logInterval is how often one limit of one command is logged.
	logInterval = time.Minute
	// recentDuration is how long a refusal stays in INFO and the status: long enough for an operator who was alerted.
	recentDuration = 10 * time.Minute
	// maxKinds bounds memory, and the lines logged per logInterval. Further kinds of refusals are only counted.
	maxKinds = 32
)

// Refusal describes the refusals of one command at one limit.
type Refusal struct {
	Command string
	// Message names the limit and the remedy. It changes at most once per logInterval.
	Message string
	Count   uint64
	// Last is the monotonic time of the latest one.
	Last time.Duration
}

type kind struct {
	command string
	limit   shape
}

type entry struct {
	Refusal
	logged time.Duration
}

type logLine struct {
	Refusal
	client string
}

// Recorder collects the refusals of one node.
type Recorder struct {
	now   func() time.Duration
	lines chan logLine

	mu struct {
		sync.Mutex
		counts map[string]uint64
		kinds  map[kind]*entry
	}
}

// New returns an empty Recorder.
func New() *Recorder {
	r := &Recorder{now: clock.Monotonic, lines: make(chan logLine, maxKinds)}
	r.mu.counts, r.mu.kinds = map[string]uint64{Connection: 0}, map[kind]*entry{}
	return r
}

// Record notes that a command has failed with err, unless that is no refusal at a limit or r is nil. It never blocks.
// command becomes the label of a metric, so it must come from a fixed set, such as the names in the command table.
// client is an address for the log, or empty.
func (r *Recorder) Record(command, client string, err *katakv.Error) {
	message := messageOf(err)
	if r == nil || message == "" {
		return
	}
	if refusal, due := r.count(command, message); due {
		select {
		case r.lines <- logLine{refusal, client}:
		default: // the log has stalled, and the metric still counts the refusal
		}
	}
}

// count adds one refusal, and reports whether its kind is due for a log line.
func (r *Recorder) count(command, message string) (_ Refusal, due bool) {
	k, now := kind{command, shapeOf(message)}, r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.counts[command]++
	e, known := r.mu.kinds[k]
	if !known {
		if len(r.mu.kinds) == maxKinds {
			maps.DeleteFunc(r.mu.kinds, func(_ kind, e *entry) bool { return now-e.logged >= logInterval })
		}
		if len(r.mu.kinds) == maxKinds {
			return Refusal{}, false
		}
		e = &entry{Refusal: Refusal{Command: command}}
		r.mu.kinds[k] = e
	}
	e.Count, e.Last = e.Count+1, now
	if due = !known || now-e.logged >= logInterval; due {
		e.Message, e.logged = printable(message), now
	}
	return e.Refusal, due
}

// Run writes the log lines until stop is closed.
func (r *Recorder) Run(stop <-chan struct{}, logger *slog.Logger) {
	for {
		select {
		case <-stop:
			return
		case l := <-r.lines:
			logger.Warn("refused at a limit",
				"command", l.Command, "error", l.Message, "count", l.Count, "client", l.client)
		}
	}
}

// Counts returns the number of refusals since the node started, by command.
func (r *Recorder) Counts() map[string]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.mu.counts)
}

// Recent returns the kinds of refusals of the last recentDuration, the most recently logged first. That order rarely
// changes, even while refusals are frequent.
func (r *Recorder) Recent() (recent []Refusal) {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	newest := func(a, b *entry) int { return cmp.Compare(b.logged, a.logged) }
	for _, e := range slices.SortedFunc(maps.Values(r.mu.kinds), newest) {
		if now-e.Last < recentDuration {
			recent = append(recent, e.Refusal)
		}
	}
	return recent
}
