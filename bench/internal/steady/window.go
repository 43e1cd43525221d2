package steady

import (
	"cmp"
	"fmt"
	"sync"
	"time"
)

// tally is what clients have observed.
type tally struct {
	commands, errors int64
	firstError       string
	slowest          time.Duration // of the pipelines
}

func (t *tally) add(other tally) {
	t.commands += other.commands
	t.errors += other.errors
	t.firstError = cmp.Or(t.firstError, other.firstError)
	t.slowest = max(t.slowest, other.slowest)
}

// meter is the tally of the present window, which all connections share.
type meter struct {
	mu   sync.Mutex
	seen tally
}

func (m *meter) add(seen tally) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen.add(seen)
}

// take returns the tally, and starts the next window.
func (m *meter) take() (seen tally) {
	m.mu.Lock()
	defer m.mu.Unlock()
	seen, m.seen = m.seen, tally{}
	return seen
}

// resources are the largest values of some nodes or windows. One that a server does not report is NaN.
type resources struct{ layers, peakBytes, diskBytes float64 }

func (r *resources) include(other resources) {
	r.layers = max(r.layers, other.layers)
	r.peakBytes = max(r.peakBytes, other.peakBytes)
	r.diskBytes = max(r.diskBytes, other.diskBytes)
}

// window is a period of a trial.
type window struct {
	tally
	resources
	length  time.Duration
	expired float64 // keys, or NaN
}

func (w *window) throughput() float64 { return float64(w.commands) / w.length.Seconds() }

// extend adds the following window.
func (w *window) extend(next *window) {
	w.add(next.tally)
	w.include(next.resources)
	w.length += next.length
	w.expired += next.expired
}

// String returns the window's line of progress.
func (w *window) String() string {
	line := fmt.Sprintf("%.0f commands/s | slowest %d ms | errors %d | expired/s %s | layers %s | RSS %s MiB | disk %s MB",
		w.throughput(), w.slowest.Milliseconds(), w.errors, number(w.expired/w.length.Seconds(), 0),
		number(w.layers, 0), number(w.peakBytes/(1<<20), 0), number(w.diskBytes/1e6, 0))
	if w.firstError != "" {
		line += " | first error: " + w.firstError
	}
	return line
}
