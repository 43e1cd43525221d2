package bench

import "time"

// Result has the measurements of a run. `katakv bench --json` prints it as JSON.
type Result struct {
	// Seconds is the measured time.
	Seconds float64 `json:"seconds"`
	// Operations counts the operations that succeeded in the measured time.
	Operations          int64   `json:"operations"`
	OperationsPerSecond float64 `json:"operationsPerSecond"`
	// Reads and Writes are the latencies of the two kinds; nil if there were none.
	Reads  *Latency `json:"reads,omitempty"`
	Writes *Latency `json:"writes,omitempty"`

	// Errors counts failed operations by the prefix of the error reply. "CONNECTION" and "TIMEOUT" stand for
	// connections that broke or did not answer, "WAIT" for writes that too few replicas confirmed.
	Errors map[string]int64 `json:"errors"`
	// FirstErrors has the text of the first error of each kind.
	FirstErrors map[string]string `json:"firstErrors,omitempty"`
	// Redirects counts MOVED replies. The operation was then sent to the right node, so they are no errors.
	Redirects int64 `json:"redirects"`

	// Unsent counts operations of a run with a rate that were dropped because no connection was free.
	Unsent int64 `json:"unsent,omitempty"`

	// Misses counts successful reads of absent keys.
	Misses int64 `json:"misses"`

	// ServerMicrosPerOperation is the CPU time of all servers together, user and system, for each operation.
	ServerMicrosPerOperation float64 `json:"serverMicrosPerOperation"`
	// ServerCores, ClientCores and OtherCores are the numbers of cores that the servers, this process and everything
	// else kept busy.
	ServerCores    float64  `json:"serverCores"`
	ClientCores    float64  `json:"clientCores"`
	OtherCores     float64  `json:"otherCores"`
	ServerRSSBytes int64    `json:"serverRSSBytes"`
	Servers        []Server `json:"servers,omitempty"`
}

// Server is the usage of one server process.
type Server struct {
	PID       int   `json:"pid"`
	CPUMicros int64 `json:"cpuMicros"`
	RSSBytes  int64 `json:"rssBytes"`
}

// Latency has the times from sending a round to the reply, in microseconds. With a rate they begin when the round was
// due.
type Latency struct {
	Operations int64   `json:"operations"`
	MeanMicros float64 `json:"meanMicros"`
	P50Micros  float64 `json:"p50Micros"`
	P95Micros  float64 `json:"p95Micros"`
	P99Micros  float64 `json:"p99Micros"`
	P999Micros float64 `json:"p999Micros"`
	MaxMicros  float64 `json:"maxMicros"`
}

// newLatency summarizes a latency histogram for a benchmark's result. It returns nil for an empty histogram.
func newLatency(h *Histogram) *Latency {
	if h.Count() == 0 {
		return nil
	}
	micros := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 }
	return &Latency{
		Operations: int64(h.Count()),
		MeanMicros: micros(h.Mean()),
		P50Micros:  micros(h.Quantile(0.5)),
		P95Micros:  micros(h.Quantile(0.95)),
		P99Micros:  micros(h.Quantile(0.99)),
		P999Micros: micros(h.Quantile(0.999)),
		MaxMicros:  micros(h.Max()),
	}
}

// tally has the counts of one worker.
type tally struct {
	reads, writes Histogram
	errors        map[string]int64
	firstErrors   map[string]string
	redirects     int64
	unsent        int64
	misses        int64
}

// fail counts n failed operations of a benchmark by kind of error, and keeps the first text of each kind as an example.
func (t *tally) fail(kind, text string, n int) {
	if t.errors == nil {
		t.errors, t.firstErrors = map[string]int64{}, map[string]string{}
	}
	t.errors[kind] += int64(n)
	if t.firstErrors[kind] == "" {
		t.firstErrors[kind] = text
	}
}

// newResult adds up the workers' counts in the measured time.
func newResult(tallies []*tally, measured time.Duration) *Result {
	r := &Result{Seconds: measured.Seconds(), Errors: map[string]int64{}, FirstErrors: map[string]string{}}
	var reads, writes Histogram
	for _, t := range tallies {
		reads.Merge(&t.reads)
		writes.Merge(&t.writes)
		r.Redirects += t.redirects
		r.Unsent += t.unsent
		r.Misses += t.misses
		for kind, n := range t.errors {
			r.Errors[kind] += n
			if r.FirstErrors[kind] == "" {
				r.FirstErrors[kind] = t.firstErrors[kind]
			}
		}
	}
	r.Operations = int64(reads.Count() + writes.Count())
	if r.Seconds > 0 {
		r.OperationsPerSecond = float64(r.Operations) / r.Seconds
	}
	r.Reads, r.Writes = newLatency(&reads), newLatency(&writes)
	return r
}
