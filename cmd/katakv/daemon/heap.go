package daemon

import (
	"math"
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

	// The heap needs no more headroom than the process allocates in rareInterval: collections that are so rare cost
	// next to nothing. It may always grow by idlePercent. The runtime returns the rest to the system.
	rareInterval = 20 * time.Second
	idlePercent  = 25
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
	const allocations = "/gc/heap/allocs:bytes"
	last, before, recent := clock.Monotonic(), runtimeBytes(allocations), int64(0)
	afterCollection(func() {
		live, now := runtimeBytes("/gc/heap/live:bytes"), clock.Monotonic()
		limit, allocated := heapLimit(liveBytes(), memory), runtimeBytes(allocations)
		if memory.GoCeilingBytes > memory.GoLimitBytes {
			debug.SetMemoryLimit(limit)
		}
		if adjusts {
			recent = recentBytes(recent, allocated-before, now-last)
			debug.SetGCPercent(gcPercent(live, limit, recent))
		}
		last, before = now, allocated
	})
}

// A command-line tool may share its container with a node. It begins with 1/toolShare of the container's limit, which
// the node leaves free, and takes more only as far as its live data needs it.
const toolShare = 8

// minToolBytes is above what the runtime takes by itself. Below that, the garbage collector would run all the time.
const minToolBytes = 32 << 20

// LimitToolHeap configures the garbage collector of a command that runs no node, unless the variable GOMEMLIMIT is set.
// The heap stays within the memory limit of a container. Without one it gets the headroom of a node: a tool that moves
// data has few live bytes, and Go's default would collect them many times per second.
func LimitToolHeap() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	memory := config.Memory{GoLimitBytes: math.MaxInt64, GoCeilingBytes: math.MaxInt64, Small: true}
	limit := config.FindCapacity(os.DirFS("/"), "").ContainerBytes
	hasLimit := limit > 0 && limit < math.MaxInt64/2 // control groups of version 1 have a huge number for none
	if hasLimit {
		memory.GoLimitBytes = max(limit/toolShare, minToolBytes)
		memory.GoCeilingBytes = max(limit/4*3, memory.GoLimitBytes)
	}
	limitHeap(memory)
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

// recentBytes estimates how much the process has allocated in the last rareInterval, from the previous estimate and
// the allocations and time since then. A short burst adds only its own size. Under load, the estimate doubles with each
// collection until it no longer limits the headroom.
func recentBytes(previous, allocated int64, since time.Duration) int64 {
	return int64(float64(previous+allocated) * rareInterval.Seconds() / (rareInterval + since).Seconds())
}

// gcPercent returns the GOGC value for a heap with live bytes in a process with the given memory limit. GOGC is the
// headroom, by which the heap may grow before the next collection, as a percentage of the live data. More headroom
// saves CPU time and costs memory. recent is the result of recentBytes.
func gcPercent(live, limit, recent int64) int {
	wanted := min(max(smallHeapBytes-live, live/4*3), max(maxHeadroom, live/headroomDivisor))
	// Stay below fullPercent of the limit, but keep a minimum headroom, or the collector would run constantly.
	headroom := max(min(wanted, limit/100*fullPercent-live), min(minHeadroom, limit/minHeadroomDivisor))
	most := min(max(recent*100/max(live, 1), idlePercent), collectPercent)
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
