package daemon

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// collectPercent is the GOGC value while memory is plentiful: how far the heap may grow beyond its live data before
	// the garbage collector runs. At 100 %, Go's default, a pipelined write takes up to a third more CPU time: the
	// collector runs more often, and between bursts the runtime returns memory to the system.
	collectPercent = 400

	// fullPercent is the share of the memory limit that the heap may fill. Once the process reaches 95 % of the limit,
	// the runtime returns memory in small chunks and takes it again, and each chunk splits a huge page: after ten
	// minutes of load half of the huge pages would be gone, and writes would take longer.
	fullPercent = 87

	// hugePagesBytes limits how much of the heap is put on huge pages. Where Linux does not overcommit memory, a node
	// could not allocate half of the machine's at once.
	hugePagesBytes = 1 << 30

	// Headroom is how far the heap may grow beyond its live data. minHeadroom applies when live data nearly fills the
	// memory. maxHeadroom keeps a node with little data small, however large its machine is. A large heap may exceed it
	// and grow by 1/headroomDivisor of its live data, since a collection takes time in proportion to that.
	minHeadroom, maxHeadroom, headroomDivisor = 64 << 20, 384 << 20, 8
	// On a small node, 1/minHeadroomDivisor of the limit replaces minHeadroom. A limit that may rise exceeds the live
	// data by 1/growthShare.
	minHeadroomDivisor, growthShare = 5, 3
	// smallHeapBytes is the size to which a heap with little live data may grow. A larger one may grow by three
	// quarters.
	smallHeapBytes = 160 << 20
	// leastPercent keeps the garbage collector from running all the time.
	leastPercent = 4

	// After idleTime without a collection the node has little to do: the runtime itself collects after two minutes.
	// Then the heap may only grow by idlePercent, so that the runtime returns the rest to the system.
	idleTime    = 100 * time.Second
	idlePercent = 25
)

// limitHeap configures the Go garbage collector for the node's memory budget. It sets the runtime's memory limit, and
// after each collection adjusts GOGC to the live data, unless the environment sets GOGC. A limit that was derived from
// maxmemory also rises with the live data: see heapLimit.
func limitHeap(memory config.Memory) {
	if !memory.Small { // a huge page stays resident as long as any part of it is in use
		growOnHugePages(min(memory.GoLimitBytes, hugePagesBytes))
	}
	debug.SetMemoryLimit(memory.GoLimitBytes)
	adjusts := os.Getenv("GOGC") == ""
	if adjusts {
		debug.SetGCPercent(collectPercent)
	}
	last := clock.Monotonic()
	afterCollection(func() {
		live, now := runtimeBytes("/gc/heap/live:bytes"), clock.Monotonic()
		limit := heapLimit(live, memory)
		if memory.GoCeilingBytes > memory.GoLimitBytes {
			debug.SetMemoryLimit(limit)
		}
		if adjusts {
			debug.SetGCPercent(gcPercent(live, limit, now-last))
		}
		last = now
	})
}

// runtimeBytes reads a size from the metrics of the Go runtime.
func runtimeBytes(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// heapLimit returns the memory limit for a heap with so many live bytes. A limit that is derived from maxmemory rises
// when the live data nearly fills it, because the garbage collector would otherwise run all the time.
func heapLimit(live int64, memory config.Memory) int64 {
	return min(max(live+live/growthShare, memory.GoLimitBytes), memory.GoCeilingBytes)
}

// gcPercent returns the GOGC value for a heap with live bytes in a process with the given memory limit. GOGC is the
// headroom, by which the heap may grow before the next collection, as a percentage of the live data. More headroom
// saves CPU time and costs memory. since is the time between the last two collections.
func gcPercent(live, limit int64, since time.Duration) int {
	wanted := min(max(smallHeapBytes-live, live/4*3), max(maxHeadroom, live/headroomDivisor))
	// Stay below fullPercent of the limit, but keep a minimum headroom, or the collector would run constantly.
	headroom := max(min(wanted, limit/100*fullPercent-live), min(minHeadroom, limit/minHeadroomDivisor))
	most := int64(collectPercent)
	// Rare collections mean that the node is idle. A lower target makes the runtime return memory to the system.
	if since >= idleTime {
		most = idlePercent
	}
	return int(min(max(headroom*100/max(live, 1), leastPercent), most))
}

// afterCollection calls f after each garbage collection: the finalizer of an unreachable object calls f and sets itself
// again.
func afterCollection(f func()) {
	type mark struct{ f func() }
	var again func(*mark)
	again = func(m *mark) {
		m.f()
		runtime.SetFinalizer(m, again)
	}
	runtime.SetFinalizer(&mark{f}, again)
}
