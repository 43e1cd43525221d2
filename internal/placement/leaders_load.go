package placement

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/katakv/katakv"
)

const (
	// minBusyOperations is the rate per second below which a node's load is not worth a change of leaders.
	minBusyOperations = 500
	// A node is relieved if its load exceeds its fair share by startExcess, and until only stopExcess is left.
	startExcess, stopExcess = 0.15, 0.05
	// suddenGain is the share of a node's load by which its relief must have paid at every recent reading, and
	// lastingGain the share for the whole history. A smaller gain needs longer evidence.
	suddenGain, lastingGain = 0.2, 0.1
	// noiseMargin is by how many standard deviations a gain must exceed the noise of the measurements.
	noiseMargin = 4
	// transferCost is what one change of a leader must gain, as a share of the busy node's load. It is below the share
	// of one shard at [DefaultSplitShards].
	transferCost = 0.005
	// returnSweeps is the length up to which every chain that returns a leadership is found.
	returnSweeps = 3
	// enoughExchanges bounds the work of one plan. The controller proposes no more at a time.
	enoughExchanges = 8
)

// LeaderExchange is a group of changes that must be made together, or [PlanLeaders] may undo them.
type LeaderExchange []SetLeader

// LeaderFacts is what [PlanLeadersByLoad] knows besides the map.
type LeaderFacts struct {
	History *LoadHistory
	// Avoided are the nodes that give their leaderships away by themselves, such as slow ones.
	Avoided []katakv.NodeID
	// Leaders are the nodes that actually lead the shards, in the order of the map.
	Leaders []katakv.NodeID
}

// PlanLeadersByLoad returns the exchanges of leaders, in order, that relieve the busiest nodes. It expects a map in
// which [PlanLeaders] finds nothing to change. Call it again after any number of them; in the end it returns nothing.
//
// [PlanLeaders] decides how many shards each node leads, and this function which ones: a node that gives away a busy
// shard gets a quiet one back. So neither undoes the other, and the map needs no record of why a leader is where it is.
//
// Pinned leaders stay. Avoided nodes neither give nor take a leadership. While there is a preferred node, nothing is
// planned.
func PlanLeadersByLoad(m *Map, facts LeaderFacts) []LeaderExchange {
	if !facts.History.IsBusy() || m.Preferred() != 0 {
		return nil
	}
	b := newLoadBalancer(m, facts)
	plan := b.relieveAll(b.suddenEvidence())
	if len(plan) == 0 && facts.History.windowCount() == historyWindows {
		plan = b.relieveAll(b.lastingEvidence())
	}
	return plan
}

// loadBalancer is the state of PlanLeadersByLoad. Nodes and shards are positions in table.
type loadBalancer struct {
	*leaderBalancer
	table   *leaderTable
	history *LoadHistory
	carried [][]int   // by node: the shards that it leads in place of an avoided node
	share   []float64 // by node: its fair share of all load; zero if it is avoided
}

func newLoadBalancer(m *Map, facts LeaderFacts) *loadBalancer {
	p := newPlanner(m)
	t := newLeaderTable(p, m.Shards[1:])
	b := &loadBalancer{
		leaderBalancer: newLeaderBalancer(t.weighted, t.members, t.leaders), table: t, history: facts.History,
		carried: make([][]int, len(t.nodes)), share: make([]float64, len(t.nodes)),
	}
	avoided, weight := make([]bool, len(t.nodes)), 0
	for n := range t.nodes {
		avoided[n] = slices.Contains(facts.Avoided, t.nodes[n].ID)
		if !avoided[n] {
			weight += t.nodes[n].Weight
		}
	}
	for n := range t.nodes {
		if !avoided[n] {
			b.share[n] = float64(t.nodes[n].Weight) / float64(weight)
		}
	}
	for shard, leader := range t.leaders {
		if leader >= 0 && !avoided[leader] {
			b.members[shard] = slices.DeleteFunc(b.members[shard], func(n int) bool { return avoided[n] })
			continue
		}
		b.members[shard] = nil
		at, _ := m.Position(t.shards[shard].ID)
		if at >= len(facts.Leaders) {
			continue
		}
		if actual := p.positionOf(facts.Leaders[at]); actual >= 0 {
			b.carried[actual] = append(b.carried[actual], shard)
		}
	}
	return b
}

// loadView is one estimate of the operations per second.
type loadView struct {
	rates []float64 // by shard
	total float64
}

// evidence is what the relief of a node is planned on, and must pay in.
type evidence struct {
	expected loadView
	checks   []loadView
	// start is the fraction by which a node's expected load must exceed its fair share, besides the noise.
	start float64
	// In each of checks, the gain must exceed minGain of the node's load, and margin times the noise of one reading.
	// On top of the greater of both comes hysteresis times that noise.
	minGain, margin, hysteresis float64
}

// suddenEvidence lets leaders follow a large change of load as soon as it has outlasted a burst.
func (b *loadBalancer) suddenEvidence() *evidence {
	e := &evidence{expected: b.view(recentMean), start: startExcess, minGain: suddenGain, margin: noiseMargin}
	for i := range recentReadings {
		e.checks = append(e.checks, b.view(func(s *shardHistory) float64 { return s.recent[i] }))
	}
	return e
}

// lastingEvidence finds an imbalance that is smaller, or hidden by noise. It must show in both halves of the history,
// and still be present.
//
// A gain just below any threshold would pass it by chance some hours later. So the thresholds rise once the leaders
// have settled: a gain that could reach the higher ones has passed the lower ones before.
func (b *loadBalancer) lastingEvidence() *evidence {
	const half = historyWindows / 2
	e := &evidence{
		expected: b.view(func(s *shardHistory) float64 { return mean(s.windows[:]) }),
		checks: []loadView{
			b.view(func(s *shardHistory) float64 { return mean(s.windows[:half]) }),
			b.view(func(s *shardHistory) float64 { return mean(s.windows[half:]) }),
			b.view(recentMean),
		},
		start: stopExcess, minGain: lastingGain, margin: noiseMargin / math.Sqrt(half),
	}
	if b.history.calm > settlingReadings {
		e.start, e.hysteresis = startExcess, e.margin
	}
	return e
}

func recentMean(s *shardHistory) float64 { return mean(s.recent[:]) }

func (b *loadBalancer) view(rateOf func(*shardHistory) float64) loadView {
	v := loadView{rates: make([]float64, len(b.table.shards))}
	for shard, s := range b.table.shards {
		v.rates[shard] = rateOf(b.history.of(s.ID))
		v.total += v.rates[shard]
	}
	return v
}

// load returns the operations per second of the shards that a node leads.
func (b *loadBalancer) load(v loadView, node int) float64 {
	sum := 0.0
	for _, shards := range [...][]int{b.led[node], b.carried[node]} {
		for _, shard := range shards {
			sum += v.rates[shard]
		}
	}
	return sum
}

// excess returns how far a node's load is above its fair share.
func (b *loadBalancer) excess(v loadView, node int) float64 {
	return b.load(v, node) - b.share[node]*v.total
}

// exceeds reports whether a node's load is above its fair share by more than that fraction.
func (b *loadBalancer) exceeds(v loadView, node int, fraction float64) bool {
	return b.excess(v, node) > fraction*b.share[node]*v.total
}

// relieveAll returns the exchanges that relieve the busy nodes, the busiest first.
func (b *loadBalancer) relieveAll(e *evidence) (plan []LeaderExchange) {
	nodes := slices.Clone(b.nodes)
	slices.SortStableFunc(nodes, func(m, n int) int {
		return cmp.Compare(b.excess(e.expected, n), b.excess(e.expected, m))
	})
	for _, node := range nodes {
		if len(plan) >= enoughExchanges || !b.needsRelief(e, node) {
			continue
		}
		for _, transfers := range b.relieve(e, node) {
			var exchange LeaderExchange
			for _, t := range transfers {
				exchange = append(exchange, SetLeader{Shard: b.table.shards[t.shard].ID, Node: b.table.nodes[t.to].ID})
			}
			plan = append(plan, exchange)
		}
	}
	return plan
}

// needsRelief reports whether a node that takes part has clearly more than its share of a considerable load.
func (b *loadBalancer) needsRelief(e *evidence, node int) bool {
	v := e.expected
	if b.share[node] == 0 || b.load(v, node) < minBusyOperations || !b.exceeds(v, node, e.start) {
		return false
	}
	noise := (e.margin + e.hysteresis) * b.noise([]int{node})
	return b.excess(v, node)-noise > e.start*b.share[node]*v.total
}

// transfer takes the leadership of a shard from one node to another.
type transfer struct{ shard, from, to int }

// relieve makes exchanges that take load off a node, and returns them. They are judged together, because each gains
// little on a node with many shards. If they do not pay by the evidence, it takes them all back.
func (b *loadBalancer) relieve(e *evidence, node int) (exchanges [][]transfer) {
	// limits has, for each check, the excess below which all affected nodes must end up.
	before, limits := make([]float64, len(e.checks)), make([]float64, len(e.checks))
	for i, v := range e.checks {
		before[i] = b.excess(v, node)
		limits[i] = before[i] - e.minGain*b.load(v, node)
	}
	affected := map[int]bool{node: true}
	for b.exceeds(e.expected, node, stopExcess) {
		exchange := b.bestExchange(e.expected, node)
		if exchange == nil {
			break
		}
		for _, t := range exchange {
			b.setLeader(t.shard, t.to)
			affected[t.to] = true
		}
		exchanges = append(exchanges, exchange)
	}
	nodes := slices.Sorted(maps.Keys(affected))
	noise, pays := b.noise(nodes), true
	for i, v := range e.checks {
		limit := min(limits[i], before[i]-e.margin*noise) - e.hysteresis*noise
		pays = pays && !slices.ContainsFunc(nodes, func(n int) bool { return b.excess(v, n) >= limit })
	}
	if pays {
		return exchanges
	}
	for _, t := range slices.Backward(slices.Concat(exchanges...)) {
		b.setLeader(t.shard, t.from)
	}
	return nil
}

// noise returns the standard deviation of one reading of the nodes' total load.
func (b *loadBalancer) noise(nodes []int) float64 {
	variance := 0.0
	for _, node := range nodes {
		for _, shard := range slices.Concat(b.led[node], b.carried[node]) {
			deviation := b.history.noise(b.table.shards[shard].ID)
			variance += deviation * deviation
		}
	}
	return math.Sqrt(variance)
}

// bestExchange returns the transfers that take one shard from a busy node and even out the load best, or nil. They keep
// the numbers of leaders balanced, and leave every affected node less busy than this one is now.
func (b *loadBalancer) bestExchange(v loadView, node int) (best []transfer) {
	cost := transferCost * b.load(v, node)
	returns, bestGain := b.returnSteps(v, node, cost), 0.0
	for _, shard := range b.led[node] {
		for _, to := range b.members[shard] {
			if to == node || math.IsInf(returns[to].cost, 1) {
				continue
			}
			exchange := []transfer{{shard, node, to}}
			for at := to; returns[at].cost > 0; at = returns[at].to {
				exchange = append(exchange, returns[at].transfer)
			}
			peak, gain := b.effectOf(v, exchange)
			if peak < b.excess(v, node)-cost && gain > bestGain {
				best, bestGain = exchange, gain
			}
		}
	}
	return best
}

// effectOf returns the highest excess of the affected nodes after a chain of transfers, and by how much the sum of the
// squares of their excesses falls.
func (b *loadBalancer) effectOf(v loadView, chain []transfer) (peak, gain float64) {
	peak = math.Inf(-1)
	change := func(node int, rate float64) {
		before := b.excess(v, node)
		after := before + rate
		peak, gain = max(peak, after), gain+before*before-after*after
	}
	for i, t := range chain[1:] {
		change(t.from, v.rates[chain[i].shard]-v.rates[t.shard])
	}
	first, last := chain[0], chain[len(chain)-1]
	if last.to == first.from {
		change(first.from, v.rates[last.shard]-v.rates[first.shard])
	} else {
		change(first.from, -v.rates[first.shard])
		change(last.to, v.rates[last.shard])
	}
	return peak, gain
}

// returnStep is the first transfer by which a node passes on a leadership that it has too many.
type returnStep struct {
	transfer
	// cost is that of the whole chain. It is zero if the node may keep the leadership, and infinite without a chain.
	cost float64
}

// returnSteps finds, for each node, the chain of quiet shards that restores the balance of numbers if it takes a
// leadership from the busy node. A chain ends at that node, or at one that leads one shard less. Two nodes of a large
// cluster seldom share a second shard, so a direct swap is not enough. The search is Bellman and Ford's.
func (b *loadBalancer) returnSteps(v loadView, busy int, costPerTransfer float64) []returnStep {
	steps := make([]returnStep, len(b.nodes))
	for node := range steps {
		mayKeep := node == busy || b.surplus(node)+b.total <= b.surplus(busy)
		if !mayKeep {
			steps[node].cost = math.Inf(1)
		}
	}
	for range returnSweeps {
		for shard, from := range b.leader {
			for _, to := range b.members[shard] {
				if cost := steps[to].cost + v.rates[shard] + costPerTransfer; cost < steps[from].cost {
					steps[from] = returnStep{transfer{shard, from, to}, cost}
				}
			}
		}
	}
	return steps
}
