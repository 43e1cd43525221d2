package usage

import "time"

const (
	// saturatedShare is the share of its time from which a write thread counts as saturated.
	saturatedShare = 0.85
	// spareCPUs is how many CPUs must be idle for another write thread to help.
	spareCPUs = 1.5
	// maxMultiSlotShare is the share of multi-slot operations up to which a split pays. Across shards each of them
	// costs about four times as much.
	maxMultiSlotShare = 0.05
	// minClusterShare is the share of operations that Redis Cluster clients must send.
	minClusterShare = 0.5
)

// Activity has a node's counters since its start.
type Activity struct {
	At time.Duration
	// Operations counts what its replicas have answered, and MultiSlot the writes among them that may use several
	// slots. Redirected counts the operations of clients that follow redirects to the leaders.
	Operations, MultiSlot, Redirected uint64
	// CPU is the CPU time of the process, and Cores has for how long each write thread was busy.
	CPU   time.Duration
	Cores []time.Duration
}

// Resources is what a further shard could use.
type Resources struct{ Nodes, CPUs, Shards int }

// Demand is a reason why the load of a node would gain from more shards.
type Demand string

// The demands.
const (
	NoDemand       Demand = ""
	ClusterClients Demand = "Redis Cluster clients could spread over several leaders"
	SaturatedCore  Demand = "a write thread is saturated while others are idle"
)

// DemandMeter decides whether a split would help a cluster in which every node holds all data. There a split makes
// multi-slot commands slower for good, so the load must have lasted for a whole [Window]. The zero value is ready to
// use.
type DemandMeter struct {
	past []Activity // the oldest first
}

// Step records the node's current counters, and returns why its load would gain from splitting a shard, or [NoDemand].
// A split is permanent, so every interval of the last [Window] must show the same reason. Call it once every
// [Interval].
func (m *DemandMeter) Step(now Activity, has Resources) Demand {
	m.past = append(m.past, now)
	if len(m.past) <= steps {
		return NoDemand
	}
	m.past = m.past[len(m.past)-steps-1:]
	demand := demandBetween(&m.past[0], &m.past[1], has)
	for i := 1; i < steps; i++ {
		if demandBetween(&m.past[i], &m.past[i+1], has) != demand {
			return NoDemand
		}
	}
	return demand
}

// demandBetween returns why a node's load between two readings of its counters would gain from more shards, or
// NoDemand. Either most operations come from Redis Cluster clients, which could use leaders on several nodes, or one
// core (write thread) is saturated while another core has no shard and CPUs are idle. Frequent multi-slot operations
// rule out both, because a split would make them cross-shard.
func demandBetween(before, after *Activity, has Resources) Demand {
	operations, elapsed := float64(after.Operations-before.Operations), float64(after.At-before.At)
	if operations == 0 || float64(after.MultiSlot-before.MultiSlot) > maxMultiSlotShare*operations {
		return NoDemand
	}
	if has.Nodes > 1 && float64(after.Redirected-before.Redirected) >= minClusterShare*operations {
		return ClusterClients
	}
	if has.Shards >= len(after.Cores) || float64(has.CPUs)-float64(after.CPU-before.CPU)/elapsed < spareCPUs {
		return NoDemand
	}
	for i := range after.Cores {
		if float64(after.Cores[i]-before.Cores[i]) >= saturatedShare*elapsed {
			return SaturatedCore
		}
	}
	return NoDemand
}
