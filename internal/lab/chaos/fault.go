package chaos

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// FaultKind is a kind of fault.
type FaultKind string

// The kinds.
const (
	FaultKill      FaultKind = "kill"
	FaultTerminate FaultKind = "terminate"
	FaultPause     FaultKind = "pause"
	FaultPowerCut  FaultKind = "power cut" // of one node
	FaultCut       FaultKind = "cut"       // of a pair of nodes
	FaultOneWay    FaultKind = "one-way cut"
	FaultIsolate   FaultKind = "isolation"
	FaultReset     FaultKind = "reset" // of connections
	FaultDegrade   FaultKind = "bad network"
	FaultSyncError FaultKind = "fsync error"
	FaultDiskFull  FaultKind = "full disk"
	FaultSlowDisk  FaultKind = "slow disk"
	FaultOldCopy   FaultKind = "old copy" // of the node's data directory
	FaultDrain     FaultKind = "drain"    // not a fault: clients must not notice it
	FaultSplit     FaultKind = "split"    // of a shard; likewise
)

// Fault is something that was done to the cluster. Times count from the start of the workload.
type Fault struct {
	Kind FaultKind `json:"kind"`
	// Node is the node with the fault; zero for a fault of a link or the network.
	Node int           `json:"node,omitempty"`
	Text string        `json:"text"`
	From time.Duration `json:"from"`
	// To is when the fault ended; zero if it never did.
	To time.Duration `json:"to,omitempty"`
}

// faultLog records faults and prints them as they happen.
type faultLog struct {
	progress io.Writer
	mu       struct {
		sync.Mutex
		began  time.Duration
		faults []*Fault
	}
}

// start sets the time from which faults count.
func (l *faultLog) start() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.began = clock.Monotonic()
}

// begin records an injected fault for the report's timeline, and prints it as progress. The returned function records
// the fault's end; only its first call counts.
func (l *faultLog) begin(kind FaultKind, node int, format string, args ...any) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := &Fault{Kind: kind, Node: node, Text: fmt.Sprintf(format, args...), From: clock.Monotonic() - l.mu.began}
	l.mu.faults = append(l.mu.faults, f)
	_, _ = fmt.Fprintf(l.progress, "%8.1fs  %s: %s\n", f.From.Seconds(), f.Kind, f.Text)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if f.To == 0 {
			f.To = clock.Monotonic() - l.mu.began
		}
	}
}

// logf prints something that is not a fault.
func (l *faultLog) logf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, _ = fmt.Fprintf(l.progress, "%8.1fs  %s\n",
		(clock.Monotonic() - l.mu.began).Seconds(), fmt.Sprintf(format, args...))
}

// endAll records the current time as the end of all faults that are still open, when the cluster is healed.
func (l *faultLog) endAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.mu.faults {
		if f.To == 0 {
			f.To = clock.Monotonic() - l.mu.began
		}
	}
}

// all returns the faults so far.
func (l *faultLog) all() []Fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	faults := make([]Fault, len(l.mu.faults))
	for i, f := range l.mu.faults {
		faults[i] = *f
	}
	return faults
}
