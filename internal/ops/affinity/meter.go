package affinity

import (
	"time"

	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// MeterInterval is how often a node measures its load.
	MeterInterval = time.Second

	// rateTolerance is the inverse of the relative change of a rate that is worth new gossip.
	rateTolerance = 8

	// A node is short of CPU if it uses busyPercent of its CPUs and an operation costs more than forwardingCost.
	// That is several times what forwarding takes. For cheaper operations, remote leaders would not relieve the node.
	busyPercent    = 90
	forwardingCost = 100 * time.Microsecond

	// missPercent is the share of operations that may miss the cache while reads wait for the disk. Beyond it, the
	// caches and disks of the other nodes are worth a network hop.
	missPercent = 10
)

// Sample has the counters of a node since its start.
type Sample struct {
	At time.Duration // monotonic
	// Operations counts the operations of all clients, and Plain those that arrived at the plain port.
	Operations, Plain uint64
	// CPU is the CPU time of the process, which may use that many Processors.
	CPU        time.Duration
	Processors int
	// CacheMisses counts reads that were not served from the cache. WaitsForDisk says that recent ones were not in the
	// page cache either.
	CacheMisses  uint64
	WaitsForDisk bool
}

// Meter turns a node's counters into the load that it gossips. The zero value is ready.
type Meter struct {
	last Sample
	load wire.Load
}

// Step computes the load that a node gossips from its counters since the previous sample: the operations per second on
// the plain port and on the others, and whether the node is short of CPU or cache (Strained). The controller uses the
// loads to decide whether leaders gather on one node. Small changes of the rates are ignored, because each new value
// costs gossip.
func (m *Meter) Step(s Sample) wire.Load {
	last := m.last
	m.last = s
	elapsed := s.At - last.At
	if last.At == 0 || elapsed <= 0 {
		return m.load
	}
	plain := s.Plain - last.Plain
	all := max(s.Operations-last.Operations, plain) // the counters are not read atomically
	rate := func(count uint64) uint64 { return uint64(float64(count) / elapsed.Seconds()) }
	plainRate, otherRate := rate(plain), rate(all-plain)
	if distance(plainRate, m.load.Plain)+distance(otherRate, m.load.Other) > rate(all)/rateTolerance {
		m.load.Plain, m.load.Other = plainRate, otherRate
	}
	cpu := s.CPU - last.CPU
	shortOfCPU := 100*cpu > busyPercent*elapsed*time.Duration(s.Processors) && cpu > forwardingCost*time.Duration(all)
	shortOfCache := s.WaitsForDisk && 100*(s.CacheMisses-last.CacheMisses) > missPercent*all
	m.load.Strained = all > 0 && (shortOfCPU || shortOfCache)
	return m.load
}

func distance(a, b uint64) uint64 { return max(a, b) - min(a, b) }
