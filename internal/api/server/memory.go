package server

import (
	"fmt"
	"runtime/debug"
	"runtime/metrics"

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

func (s *Server) readMemory() memoryUse {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/gomemlimit:bytes"},
	}
	metrics.Read(samples)
	bytesOf := func(i int) int64 {
		if samples[i].Value.Kind() != metrics.KindUint64 {
			return 0
		}
		return int64(samples[i].Value.Uint64())
	}
	m := memoryUse{used: bytesOf(0) - bytesOf(1), objects: bytesOf(2), limit: bytesOf(3)}
	if s.config.ResidentBytes != nil {
		m.resident = s.config.ResidentBytes()
	}
	m.peak, m.machine = system.PeakResidentBytes(), system.MemoryBytes()
	return m
}

func (s *Server) memoryInfo() []InfoField {
	m := s.readMemory()
	var fields []InfoField
	for _, f := range []struct {
		name  string
		bytes int64
	}{
		{"used_memory", m.used},
		{"used_memory_rss", m.resident},
		{"used_memory_peak", max(m.peak, m.used)},
		{"total_system_memory", m.machine},
	} {
		if f.bytes > 0 {
			fields = append(fields, field(f.name, f.bytes), InfoField{f.name + "_human", human(f.bytes)})
		}
	}
	fields = append(fields,
		InfoField{"used_memory_peak_perc", fmt.Sprintf("%.2f%%", 100*float64(m.used)/float64(max(m.peak, m.used)))})
	clients := int64(0)
	for _, c := range s.connections() {
		clients += c.memory()
	}
	fields = append(append(fields, s.maxMemoryInfo()...),
		field("mem_clients_normal", clients), InfoField{"mem_allocator", allocator()})
	if m.resident > 0 {
		fields = append(fields,
			InfoField{"mem_fragmentation_ratio", fmt.Sprintf("%.2f", float64(m.resident)/float64(m.used))})
	}
	return append(fields, zeros("active_defrag_running", "lazyfree_pending_objects")...)
}

// human formats a size as Redis does.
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

// memoryStats is MEMORY STATS, with the fields that are known here.
func (r *request) memoryStats() {
	m := r.server.readMemory()
	type row struct {
		name  string
		bytes int64
	}
	rows := []row{
		{"peak.allocated", max(m.peak, m.used)}, {"total.allocated", m.used}, {"allocator.allocated", m.objects},
	}
	if m.resident > 0 {
		rows = append(rows, row{"allocator.resident", m.resident})
	}
	r.W.MapHeader(len(rows))
	for _, row := range rows {
		r.W.IntField(row.name, row.bytes)
	}
}

func (r *request) memoryDoctor() {
	m := r.server.readMemory()
	text := fmt.Sprintf("The node uses %s. ", human(m.used))
	if m.limit > 0 && m.used > m.limit {
		text += fmt.Sprintf("That is more than the %s that it is to stay below, and slows it down: "+
			"give it more with --memory, or add nodes.", human(m.limit))
	} else {
		text += fmt.Sprintf("That is within the %s that it is to stay below. "+
			"Data is on disk: its size is no matter of memory.", human(m.limit))
	}
	r.W.Verbatim("txt", text)
}

func (r *request) memoryPurge() {
	debug.FreeOSMemory()
	r.OK()
}
