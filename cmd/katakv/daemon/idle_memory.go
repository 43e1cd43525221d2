package daemon

import (
	"cmp"
	"context"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
)

const (
	// A process is idle during an idleInterval in which it uses less than 1/idleShare of a CPU, and routes at most
	// idleBatches, such as the polls of workers. A small application may use less CPU time, but needs its caches.
	idleInterval, idleShare, idleBatches = time.Second, 100, 8
	// Memory is released after startIntervals idle intervals the first time, and after loadIntervals from then on:
	// emptying the caches in every short pause would only make the next requests slower.
	startIntervals, loadIntervals = 2, 10
	// releaseBytes is by how much the resident memory must have grown since the last release.
	releaseBytes = 3 << 20
	// unusedHeapBytes is the heap up to which a node of the usual size counts as unused. A larger one keeps its memory
	// for the next burst, until the runtime returns it.
	unusedHeapBytes = 48 << 20
)

// idleWatch decides when an idle process releases memory.
type idleWatch struct {
	cpu       time.Duration // used until the last step
	routed    uint64        // batches until the last step
	intervals int           // idle ones in a row
	released  int64         // resident bytes after the last release; zero: there was none
}

// step is called after each idleInterval with the process's total CPU time and routed batches, and reports whether to
// release memory to the system now. The first release comes soon after the start. Later ones need a longer idle period
// and grown resident memory, because a release slows down the next requests.
func (w *idleWatch) step(cpu time.Duration, routed uint64, resident func() int64) bool {
	if w.intervals++; cpu-w.cpu > idleInterval/idleShare || routed-w.routed > idleBatches {
		w.intervals = 0
	}
	w.cpu, w.routed = cpu, routed
	if w.released == 0 {
		return w.intervals >= startIntervals
	}
	return w.intervals > 0 && w.intervals%loadIntervals == 0 && resident() > w.released+releaseBytes
}

// heldBytes returns the resident memory, or what the Go runtime holds where that is unknown.
func heldBytes() int64 {
	return cmp.Or(residentBytes(),
		runtimeBytes("/memory/classes/total:bytes")-runtimeBytes("/memory/classes/heap/released:bytes"))
}

// The runtime needs 1/overheadShare more than its live data, for its own structures and the garbage of one collection.
// idleHeapBytes of that are among what the account leaves for an idle node.
const overheadShare, idleHeapBytes = 8, 16 << 20

// accountedBytes returns what so much live data takes of the total of the node's account.
func accountedBytes(live int64) int64 { return live + live/overheadShare - idleHeapBytes }

// liveBytes returns the size of the stacks, and of the objects that have survived the last collection.
func liveBytes() int64 {
	return runtimeBytes("/gc/heap/live:bytes") + runtimeBytes("/memory/classes/heap/stacks:bytes")
}

// manageMemory reports the process's memory to the node's account, and starts the goroutines that adapt it to the
// node's load. They end with ctx. It does nothing for an embedded node, which does not own the process's memory.
func manageMemory(ctx context.Context, n *node.Node, cfg *Config) {
	if cfg.embedded {
		return
	}
	memory := cfg.Memory()
	afterCollection(func() { n.ObserveMemory(int(accountedBytes(liveBytes()))) })
	go releaseIdleMemory(ctx, n, memory.Small)
	if !memory.Small { // the program would take most of the page cache
		go keepProgramCached(ctx, n, memory.GoLimitBytes)
	}
}

// releaseIdleMemory returns memory to the system whenever the node has become idle, until ctx ends. A small node also
// empties its caches. Any other node releases memory only if its heap is nearly unused, and otherwise keeps it for the
// next burst. The resident size afterwards is the baseline: the next release needs growth beyond it.
func releaseIdleMemory(ctx context.Context, n *node.Node, small bool) {
	w := idleWatch{cpu: clock.CPU()}
	for n.Doze.Sleep(ctx.Done(), idleInterval) {
		if !w.step(clock.CPU(), n.Routed(), heldBytes) {
			continue
		}
		if small {
			n.EmptyCaches()
		}
		if small || runtimeBytes("/memory/classes/heap/objects:bytes") < unusedHeapBytes {
			runtime.GC() // pools keep their buffers for one more collection
			debug.FreeOSMemory()
		}
		w = idleWatch{cpu: clock.CPU(), routed: w.routed, released: heldBytes()}
	}
}
