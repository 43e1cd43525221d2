package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/liveness"
)

// Plan determines a run, together with the seed in its Options.
type Plan struct {
	Options  Options
	Workload Workload
	Faults   []Fault
	Moves    Moves
	// Safety is the length of the safety phase, in which faults strike.
	Safety time.Duration
	// Severed is how one node stays cut off after the faults have ended; empty for none.
	Severed Severance
	// Slow is the component of one node that then becomes slow, until the cluster has recovered; empty for none.
	Slow SlowComponent
}

// Severance is the way in which a node stays cut off.
type Severance string

// The ways.
const (
	SeveredNot  Severance = ""
	SeveredAll  Severance = "cut off"
	SeveredDeaf Severance = "hears nobody"
	SeveredMute Severance = "is heard by nobody"
	// SeveredLink cuts one direction of one link.
	SeveredLink Severance = "is not heard by one other"
)

const (
	// RunTime is the length of a run in simulated time: a safety phase with faults, and a liveness phase, which may end
	// sooner.
	RunTime    = 60 * time.Second
	safetyTime = 45 * time.Second
)

// Draw makes a plan from a seed. Thresholds are often tiny, so that a run of a minute reaches what lies beyond them:
// snapshots, moved log records, full windows.
func Draw(seed uint64) Plan {
	rng := newRand(seed, "plan")
	p := Plan{Safety: safetyTime}
	p.Options = drawOptions(rng)
	p.Options.Seed = seed
	p.Workload = drawWorkload(rng)
	p.Workload.Levels = pick(newRand(seed, "levels"), 0, 0.4, 0.8)
	switch {
	case chance(rng, 0.18):
		p.deposeLeaders(rng)
	case chance(rng, 0.26):
		p.replaceBySnapshots(rng)
	case chance(rng, 0.24):
		p.restartNodes(rng)
	default:
		p.Faults = drawFaults(rng, faultKinds, rng.IntN(6), slowestFactor)
		// clocks determine the reported ages
		if p.Workload.Levels > 0 && chance(newRand(seed, "clocks of levels"), 0.5) {
			p.Faults = append(p.Without("clock").Faults, Fault{Name: "clock", Mean: 2 * time.Second})
		}
	}
	if p.Options.Replicas >= 3 && chance(rng, 0.25) {
		p.Severed = pick(rng, SeveredAll, SeveredDeaf, SeveredMute, SeveredLink)
	}
	p.drawTransactions(newRand(seed, "transactions and databases"))
	p.drawRetries(newRand(seed, "plan of requests"))
	p.drawLeases(newRand(seed, "strong reads"))
	// If patience is no longer than the firm period of a lease grant, others are elected as soon as leases may have
	// ended: this tests the rules of leases at their limit.
	p.Options.Patience = pick(newRand(seed, "patience"), 0, liveness.FirmGrant, liveness.FirmGrant)
	if rng := newRand(seed, "nearly full disks"); chance(rng, nearlyFullShare) {
		p.Faults = append(p.Faults, drawFaults(rng, diskSpaceFaults, 1, slowestFactor)...)
	}
	// With little space, members that were away still need snapshots.
	p.Options.RetainedBytes = pick[int64](newRand(seed, "retained entries"), 0, 16<<10, 16<<10, 128<<10, 8<<20)
	cold := newRand(seed, "cold reads")
	if chance(cold, coldShare) {
		p.Options.Misses = pick(cold, 0.003, 0.03, 0.2)
	}
	p.Options.History = chance(newRand(seed, "history of changes"), historyShare)
	if rng := newRand(seed, "idle shards"); chance(rng, idleShare) {
		p.makeIdle(rng)
		p.shrink(newRand(seed, "small clusters"))
		return p
	}
	p.Options.Cuts = chance(newRand(seed, "cuts"), cutsShare)
	p.Options.Standby = !p.Options.History && chance(newRand(seed, "plan of the standby"), standbyShare)
	if rng := newRand(seed, "moves of replicas"); chance(rng, movingShare) {
		p.Migrate(rng)
	}
	if rng := newRand(seed, "damaged states"); p.Options.RequestRetention == 0 && chance(rng, damagedShare) {
		p.damageStates(rng)
	} else if rng := newRand(seed, "contention"); chance(rng, contendedShare) {
		p.Contend(rng)
	}
	if rng := newRand(seed, "slow node"); p.Severed == SeveredNot && chance(rng, slowShare) {
		p.Slow = pick(rng, SlowDisk, SlowLink, LossyLink)
	}
	p.drawPauses(newRand(seed, "sequences of pauses"))
	if rng := newRand(seed, "clock leaps"); chance(rng, leapingShare) {
		p.leapClocks(rng)
	} else if chance(rng, staleBootShare) {
		p.bootStale(rng)
	} else {
		p.shrink(newRand(seed, "small clusters"))
	}
	capacity := newRand(seed, "disk capacity")
	if p.Options.Controlled && p.Moves.Every > 0 && chance(capacity, capacityShare) {
		p.LimitCapacity(capacity)
	}
	return p
}

// historyShare is the share of plans in which shards keep a history of changes.
const historyShare = 0.4

// nearlyFullShare is the share of plans with nearly full disks.
const nearlyFullShare = 0.15

// idleShare is the share of plans whose shards are idle most of the time.
const idleShare = 0.1

// IdleThink is the think time of clients in those plans.
const IdleThink = 8 * time.Second

// makeIdle makes clients so slow that shards quiesce between two commands, while links and nodes fail. A quiesced shard
// must still notice that.
func (p *Plan) makeIdle(rng *rand.Rand) {
	o, w := &p.Options, &p.Workload
	o.Shards, o.RequestRetention = pick(rng, 4, 8, 16), 0
	w.Clients, w.Readers, w.Pipeline, w.Levels, w.LargeBytes = 4, 0, 1, 0, 0
	w.Think, w.Generation = IdleThink, RunTime
	waking := []string{"flap", "cut-pair", "cut-one-way", "lag", "loss", "reset", "kill", "power", "terminate", "pause"}
	p.Faults = drawFaults(rng, kindsNamed(waking), 1+rng.IntN(2), slowestFactor)
	if o.Replicas >= 3 {
		p.Severed = pick(rng, SeveredDeaf, SeveredDeaf, SeveredMute, SeveredLink, SeveredAll, SeveredNot)
	}
}

// damagedShare is the share of plans that damage the state of replicas.
const damagedShare = 0.1

// damageStates makes records change without the replicas noticing, and leaves out most other faults: the controller
// heals the damage, and for that its audits must finish.
func (p *Plan) damageStates(rng *rand.Rand) {
	o := &p.Options
	o.Replicas = 3
	o.Nodes, o.Shards = pick(rng, 3, 4, 5), max(o.Shards, 4)
	o.Controlled, o.DeadAfter, o.AuditEvery = true, 30*time.Second, placement.MinAuditEvery
	o.History, o.Standby = false, false // readers would copy the damage
	// otherwise new replicas never catch up with the clients
	o.WindowBytes, o.ChunkBytes = 1<<20, max(o.ChunkBytes, 4<<10)
	p.Moves, p.Severed, p.Workload.Levels = Moves{}, SeveredNot, 0.8 // so that quarantined followers are read, too
	o.Splits, o.MapDelay = placement.SplitLimits{}, 0                // a split would copy the damage into another shard
	mild := []string{"kill", "terminate", "isolate", "lag", "slow-disk", "reset"}
	p.Faults = append(drawFaults(rng, kindsNamed(mild), rng.IntN(3), slowestFactor),
		Fault{Name: damagedState, Mean: 4 * time.Second})
	p.makePrompt()
}

// movingShare is the share of plans in which replicas move.
const movingShare = 0.3

// Migrate makes replicas move, and nodes join and leave, in addition to the rest of the plan.
func (p *Plan) Migrate(rng *rand.Rand) {
	p.Moves = Moves{Every: between(rng, 200*time.Millisecond, 3*time.Second), Joins: rng.IntN(3), Drains: rng.IntN(2)}
	o := &p.Options
	o.Capacity = Capacity{}    // explicit moves ignore space and zones
	o.Growth = nil             // explicit moves may put the only replica on any node
	if o.Nodes == o.Replicas { // otherwise no node can take another replica
		o.Nodes++
	}
	if chance(rng, 0.2) {
		p.moveSingleReplicas()
	}
	if chance(rng, controlledShare) {
		o.Controlled, o.DeadAfter = true, between(rng, placement.MinDeadAfter, 8*time.Second).Round(time.Millisecond)
		o.AuditEvery = placement.MinAuditEvery
		if p.Severed == SeveredLink { // a node cut off only from a leader is not dead, and never receives its replica
			p.Severed = SeveredAll
		}
	}
	p.Moves.Splits = pick(rng, 0, 2, 6)
	if p.Moves.Splits > 0 && chance(rng, lateMapShare) {
		o.MapDelay = between(rng, 10*time.Millisecond, 2*time.Second).Round(time.Millisecond)
		if chance(rng, 0.5) {
			p.splitRepeatedly(rng)
		}
	}
	if rng := newRand(o.Seed, "automatic splits"); o.Controlled && chance(rng, selfSplittingShare) {
		p.splitByThemselves(rng)
	}
}

// selfSplittingShare is the share of plans with controllers in which these split shards.
const selfSplittingShare = 0.5

// splitByThemselves lets controllers split shards at sizes and loads that a run reaches. They only do so while nothing
// moves.
func (p *Plan) splitByThemselves(rng *rand.Rand) {
	o := &p.Options
	o.Splits = placement.SplitLimits{
		Bytes: pick(rng, 100, 1_000, int64(10_000)), Operations: pick(rng, 0.5, 5, 20.0), Shards: pick(rng, 2, 5, 20),
	}
	o.Shards = min(o.Shards, 4)
	p.Moves.Every = between(rng, 3*time.Second, 8*time.Second)
}

// splitRepeatedly splits shards again and again, while some nodes miss the new maps and sessions from other nodes reach
// them.
func (p *Plan) splitRepeatedly(rng *rand.Rand) {
	o, w := &p.Options, &p.Workload
	o.Shards, w.Levels = 1, 0.8
	p.Moves = Moves{Every: 700 * time.Millisecond, Splits: 16}
	missing := []string{"isolate", "deaf", "lag", "cut-pair", "partition"}
	p.Faults = drawFaults(rng, kindsNamed(missing), 1+rng.IntN(2), themeFactor)
	p.makePrompt()
}

// lateMapShare is the share of plans with splits in which nodes learn late of new maps. Then requests, above all reads,
// reach replicas that have been split already, or not yet, by a map that says the opposite.
const lateMapShare = 0.5

// moveSingleReplicas gives each shard a single replica that moves all the time while nodes lose power: after a move,
// the target must not need the source.
func (p *Plan) moveSingleReplicas() {
	p.Options.Replicas = 1
	p.Moves.Every = 300 * time.Millisecond
	p.Faults = append(p.Without("power", "power-of-all").Faults, Fault{Name: "power", Mean: 2 * time.Second})
	slices.SortFunc(p.Faults, func(a, b Fault) int { return strings.Compare(a.Name, b.Name) })
}

// controlledShare is the share of plans with moves in which the real controller finishes them.
const controlledShare = 0.5

// drawTransactions draws whether clients use transactions, and a second database, which lies in one slot.
func (p *Plan) drawTransactions(rng *rand.Rand) {
	w := &p.Workload
	if chance(rng, 0.5) {
		w.Database = drawDatabase(rng)
	}
	if chance(rng, 0.5) {
		w.Transactions, w.Groups = true, max(w.Groups, 1)
	}
}

// drawRetries draws how many clients use request ids and send writes of unknown outcome again.
func (p *Plan) drawRetries(rng *rand.Rand) {
	p.Workload.Idempotent = pick(rng, 0, 0.5, 1)
	p.Workload.RetryFor = RunTime // shards remember request ids for longer
	if p.Options.Pebble && p.Options.WindowBytes == SmallestWindow {
		// frequent snapshots with all remembered requests, in small chunks, would take Pebble minutes
		p.Workload.Idempotent = 0
	}
	if chance(rng, 0.2) {
		p.forgetRequests(rng)
	}
}

// forgetRequests makes shards forget request ids soon, while wall clocks are wrong and leaders change. No fault may
// delay an attempt for long: a paused node could send one at any time. An attempt can arrive up to RetryFor and some
// four seconds after the first one: a router's timeout, an election, a slow message. The shard's clock runs at most
// twice as fast as monotonic clocks, which may be five per cent fast. So the values drawn here suffice: 2.1 * (7.5 s +
// 4 s) < 30 s and 2.1 * (4.5 s + 4 s) < 18 s.
func (p *Plan) forgetRequests(rng *rand.Rand) {
	o, w := &p.Options, &p.Workload
	o.RequestRetention = between(rng, 18*time.Second, 30*time.Second).Round(time.Millisecond)
	o.Timeout = between(rng, 300*time.Millisecond, time.Second)
	w.Idempotent, w.RetryFor = 1, o.RequestRetention/4
	w.Counters, w.Lists = 2, 1
	forgetting := []string{
		"kill", "power", "crash-at-sync", "isolate", "cut-pair", "cut-one-way", "deaf", "mute", "partition",
		"terminate",
	}
	p.Faults = append(drawFaults(rng, kindsNamed(forgetting), 2+rng.IntN(3), themeFactor),
		Fault{Name: "clock", Mean: 2 * time.Second})
	slices.SortFunc(p.Faults, func(a, b Fault) int { return strings.Compare(a.Name, b.Name) })
}

// makePrompt removes faults that could delay an attempt until its request id is forgotten, if shards forget ids soon.
func (p *Plan) makePrompt() {
	if p.Options.RequestRetention > 0 {
		p.Faults = p.Without("lag").Faults
	}
}

// drawLeases draws how leaders confirm that they lead. In some plans with leases, nodes restart soon after they have
// given a lease grant, while a node that cannot hear the leader asks them for votes.
func (p *Plan) drawLeases(rng *rand.Rand) {
	p.Options.StrongReads = pick(rng, placement.StrongReadsLease, placement.StrongReadsIndex)
	if p.Options.StrongReads == placement.StrongReadsIndex || p.Options.RequestRetention > 0 || !chance(rng, 0.2) {
		return
	}
	o := &p.Options
	o.Nodes, o.Replicas, o.Shards = 3, 3, 1+rng.IntN(2)
	p.Faults = []Fault{{Name: "crash-loop", Mean: 3 * time.Second}, {Name: "cut-pair", Mean: 2 * time.Second}}
}

// SmallestWindow has almost no capacity beyond what a window must hold: a replica that misses a second needs a
// snapshot.
const SmallestWindow = 1 << 10

// drawOptions draws the size, thresholds and delays of a cluster.
func drawOptions(rng *rand.Rand) Options {
	o := Options{
		Nodes:         pick(rng, 3, 3, 3, 3, 3, 4, 5, 5, 7),
		Shards:        pick(rng, 1, 1, 2, 2, 3, 4, 6, 8, 16),
		Timeout:       between(rng, 300*time.Millisecond, 4*time.Second),
		WindowBytes:   pick(rng, SmallestWindow, SmallestWindow, SmallestWindow, 1<<14, 1<<16, 1<<21),
		SegmentBytes:  1 << (12 + rng.IntN(6)),
		ChunkBytes:    1 << (8 + rng.IntN(8)),
		FlushInterval: between(rng, 100*time.Millisecond, 6*time.Second),
		Pebble:        chance(rng, 0.16),
		Network: Network{
			MaxDelay: pick(rng, time.Millisecond, 2*time.Millisecond, 10*time.Millisecond, 30*time.Millisecond),
			Drop:     pick(rng, 0, 0, 0.01, 0.04), Duplicate: pick(rng, 0, 0.01, 0.04), Slow: pick(rng, 0, 0.01, 0.04),
		},
		Disk: Disk{
			MaxSync: pick(rng, time.Millisecond, 3*time.Millisecond, 15*time.Millisecond),
			Stall:   pick(rng, 0, 0, 0.004),
		},
	}
	if chance(rng, 0.02) {
		o.Nodes = 1
	}
	o.Replicas = pick(rng, 3, 3, 3, 3, 3, 5, 1)
	if o.Replicas > o.Nodes {
		o.Replicas = 1 + 2*((o.Nodes-1)/2)
	}
	return o
}

// maxInFlight bounds the commands in flight, because the checker tries their orders.
const maxInFlight = 16

// drawWorkload draws what the clients do.
func drawWorkload(rng *rand.Rand) Workload {
	pipeline := pick(rng, 1, 1, 2, 5)
	w := Workload{
		Pipeline:   pipeline,
		Clients:    min(3+rng.IntN(8), maxInFlight/pipeline),
		Loyal:      pick(rng, 0, 0.5, 1),
		Think:      pick(rng, 40*time.Millisecond, 100*time.Millisecond, 200*time.Millisecond),
		Registers:  1 + rng.IntN(6),
		Counters:   1 + rng.IntN(3),
		Lists:      1 + rng.IntN(2),
		Groups:     rng.IntN(3),
		Generation: between(rng, 4*time.Second, 12*time.Second),
		LargeBytes: pick(rng, 0, 0, 0, 2<<10, 64<<10, 256<<10),
		LargeOneIn: 25,
	}
	w.Readers = rng.IntN(1 + w.Clients/3)
	return w
}

// drawFaults draws count kinds of fault with high rates, rather than low rates for all kinds: all of them together
// would leave nothing running. The mean intervals are up to slowest times the shortest one of their kind.
func drawFaults(rng *rand.Rand, from []faultKind, count int, slowest float64) []Fault {
	kinds := slices.Clone(from)
	rng.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	kinds = kinds[:count]
	var faults []Fault
	for _, k := range kinds {
		mean := time.Duration(float64(k.often) * (1 + (slowest-1)*rng.Float64()))
		faults = append(faults, Fault{Name: k.name, Mean: mean.Round(time.Millisecond)})
	}
	slices.SortFunc(faults, func(a, b Fault) int { return strings.Compare(a.Name, b.Name) })
	return faults
}

func kindsNamed(names []string) []faultKind {
	kinds := make([]faultKind, len(names))
	for i, name := range names {
		kinds[i] = *findFault(name)
	}
	return kinds
}

// Without returns the plan without some kinds of fault.
func (p Plan) Without(names ...string) Plan {
	p.Faults = slices.DeleteFunc(slices.Clone(p.Faults), func(f Fault) bool { return slices.Contains(names, f.Name) })
	return p
}

// String describes the plan in one line.
func (p Plan) String() string {
	o := &p.Options
	state := "memory"
	if o.Pebble {
		state = "pebble"
	}
	var faults []string
	for _, f := range p.Faults {
		faults = append(faults, fmt.Sprintf("%s/%v", f.Name, f.Mean))
	}
	s := fmt.Sprintf("%d nodes, %d shards, %d replicas, %s, window %d, segments %d, chunks %d, flush %v, timeout %v; "+
		"%d clients, %d of them readers, %.0f %% at other levels; faults [%s] for %v",
		o.Nodes, o.Shards, o.Replicas, state, o.WindowBytes, o.SegmentBytes, o.ChunkBytes,
		o.FlushInterval.Round(time.Millisecond), o.Timeout.Round(time.Millisecond),
		p.Workload.Clients, p.Workload.Readers, 100*p.Workload.Levels, strings.Join(faults, " "), p.Safety)
	s += "; strong reads by " + string(cmp.Or(o.StrongReads, placement.StrongReadsLease))
	if o.RetainedBytes > 0 {
		s += fmt.Sprintf("; retains %d", o.RetainedBytes)
	}
	if o.Misses > 0 {
		s += fmt.Sprintf("; %v of reads miss", o.Misses)
	}
	if o.Loads != nil {
		s += fmt.Sprintf("; loads %v", o.Loads)
	}
	if p.Workload.Transactions {
		s += "; transactions"
	}
	if p.Workload.Contended {
		s += "; contention over shards"
	}
	if p.Workload.Database > 0 {
		s += fmt.Sprintf("; also in database %d", p.Workload.Database)
	}
	if p.Workload.Idempotent > 0 {
		s += fmt.Sprintf("; requests of %d %% retried for %v",
			int(100*p.Workload.Idempotent), p.Workload.RetryFor.Round(time.Millisecond))
	}
	if o.RequestRetention > 0 {
		s += fmt.Sprintf(", remembered for %v", o.RequestRetention.Round(time.Millisecond))
	}
	if p.Moves.Every > 0 {
		s += fmt.Sprintf("; a move every %v, %d nodes join, %d are drained, %d shards are split",
			p.Moves.Every.Round(time.Millisecond), p.Moves.Joins, p.Moves.Drains, p.Moves.Splits)
	}
	if len(o.Growth) > 0 {
		s += fmt.Sprintf("; growth %v", o.Growth)
	}
	if o.MapDelay > 0 {
		s += fmt.Sprintf(", heard of within %v", o.MapDelay)
	}
	if o.Controlled {
		s += fmt.Sprintf("; nodes are dead after %v", o.DeadAfter)
	}
	if o.Search.enabled() {
		s += fmt.Sprintf("; search %+v", o.Search)
	}
	s += o.features() + o.Capacity.describe()
	if o.Splits != (placement.SplitLimits{}) {
		s += fmt.Sprintf("; shards are split beyond %d bytes or %v operations a second, up to %d a node",
			o.Splits.Bytes, o.Splits.Operations, o.Splits.Shards)
	}
	if o.History {
		s += "; the history of changes is read"
	}
	if p.Slow != SlowNothing {
		s += "; one slow " + string(p.Slow)
	}
	if p.Severed != SeveredNot {
		s += "; one node " + string(p.Severed)
	}
	return s
}

// features describes the options that are either on or off.
func (o *Options) features() (s string) {
	if o.DeferredSyncs {
		s += "; syncs once a second"
	}
	if o.Standby {
		s += "; a standby"
	}
	if o.Cuts {
		s += "; cuts"
	}
	return s
}
