package monitoring

import (
	"fmt"
	"runtime/debug"
	"runtime/metrics"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/system"
)

// memoryUse is the memory of the node's process in bytes; zero: not known.
type memoryUse struct {
	used     int64 // by Go, without memory returned to the system
	objects  int64
	resident int64
	peak     int64 // of resident
	limit    int64 // Go's soft limit, above which its garbage collector works harder
	machine  int64
}

// readMemory samples the memory use of the process, from the Go runtime and the operating system, for INFO and the
// MEMORY commands. A value that is not available is zero.
func (m *Recorder) readMemory() memoryUse {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/gomemlimit:bytes"},
	}
	metrics.Read(samples)
	bytesOf := func(i int) int64 {
		// Uint64 would panic for a metric that this Go version does not support.
		if samples[i].Value.Kind() != metrics.KindUint64 {
			return 0
		}
		return int64(samples[i].Value.Uint64())
	}
	use := memoryUse{used: bytesOf(0) - bytesOf(1), objects: bytesOf(2), limit: bytesOf(3)}
	if m.residentBytes != nil {
		use.resident = m.residentBytes()
	}
	use.peak, use.machine = system.PeakResidentBytes(), system.MemoryBytes()
	return use
}

// human formats a number of bytes as Redis does in the "_human" fields of INFO, such as "1.50M". Units are binary.
func human(n int64) string {
	for _, unit := range []struct {
		shift int
		name  string
	}{{40, "T"}, {30, "G"}, {20, "M"}, {10, "K"}} {
		if n >= 1<<unit.shift {
			return fmt.Sprintf("%.2f%s", float64(n)/float64(int64(1)<<unit.shift), unit.name)
		}
	}
	return fmt.Sprintf("%dB", n)
}

// memoryStats answers MEMORY STATS with the memory of the Go process, under Redis's field names. It omits the fields
// that have no equivalent here, and the resident size if that is unknown.
func (m *Recorder) memoryStats(r *control.Request) {
	use := m.readMemory()
	fields := 3
	if use.resident > 0 {
		fields++
	}
	r.W.MapHeader(fields)
	r.W.IntField("peak.allocated", max(use.peak, use.used))
	r.W.IntField("total.allocated", use.used)
	r.W.IntField("allocator.allocated", use.objects)
	if use.resident > 0 {
		r.W.IntField("allocator.resident", use.resident)
	}
}

// memoryDoctor answers MEMORY DOCTOR with advice for an operator: whether the process is above Go's soft memory limit,
// where the garbage collector slows the node down.
func (m *Recorder) memoryDoctor(r *control.Request) {
	use := m.readMemory()
	text := fmt.Sprintf("The node uses %s. ", human(use.used))
	if use.limit > 0 && use.used > use.limit {
		text += fmt.Sprintf("That exceeds its limit of %s and slows it down: raise --memory, "+
			"or add nodes.", human(use.limit))
	} else {
		text += fmt.Sprintf("That is within its limit of %s. Data is stored on disk, "+
			"so the limit does not restrict its size.", human(use.limit))
	}
	r.W.Verbatim("txt", text)
}

func (m *Recorder) memoryPurge(r *control.Request) {
	debug.FreeOSMemory()
	r.OK()
}
