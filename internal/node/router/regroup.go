package router

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// A shard may be split while groups wait for it. A leader that lacks some slots of a group refuses the whole group, so
// that its operations keep their order. The router divides the group by shard again once it has the new map.

// misplaced reports whether a shard split has moved some slots of a request to another shard, so that the request must
// be divided again. It checks a request only once for each map epoch. A peer's forward is never misplaced: the leader
// refuses it, and the peer divides it.
func (r *Router) misplaced(g *group) bool {
	if g.epoch == r.cluster.topology.Map.Epoch {
		return false
	}
	g.epoch = r.cluster.topology.Map.Epoch
	shard := r.cluster.topology.Map.Shard(g.request.Shard)
	if g.batch == nil || shard == nil || shard.Slots == nil {
		return false
	}
	return slices.ContainsFunc(g.request.Operations, func(op command.Operation) bool { return !hasSlotsOf(shard, &op) })
}

// hasSlotsOf reports whether an operation still belongs to a shard, which may have been split. Usually the shard must
// own the slots of all keys. An operation that names its shard always belongs to it. One with AnySlot is routed by its
// first slot alone, and the shard itself checks the other keys.
func hasSlotsOf(s *placement.Shard, op *command.Operation) bool {
	if op.NamesShard() {
		return true
	}
	if op.AnySlot {
		return s.Slots.Contains(op.Slot())
	}
	for i := range op.NumKeys() {
		if !s.Slots.Contains(op.KeySlot(i)) {
			return false
		}
	}
	return op.NumKeys() > 0 || s.Slots.Contains(op.Slot())
}

// regroup divides a request (a group) whose shard has been split among the shards that own its slots now, and routes
// the resulting groups. g becomes the first of them. The others are copies of g, so they inherit its deadlines and
// retry state.
func (r *Router) regroup(g *group) {
	if g.batch.Serial {
		r.keepSerial(g)
	}
	s := r.newSplitter(g.batch)
	for i, p := range g.fragments {
		s.addAgain(p, &g.request.Operations[i])
	}
	// Reads that any replica could have answered go to the leaders from now on.
	g.requireLeader()
	groups := []*group{g}
	for _, found := range s.groups[1:] {
		next := *g
		next.take(found)
		next.request.Caller = &next
		r.trace.routed(&next)
		groups = append(groups, &next)
	}
	g.take(s.groups[0])
	g.batch.left += len(groups) - 1
	r.deadlines.replace(g, groups)
	for _, next := range groups {
		r.route(next)
	}
}

// take gives a request to a shard (a group) the shard and the operations of another one, as when a split has divided
// it. g keeps its deadlines, trace and caller. Its routing starts afresh: it has tried no node, and has had no refusal.
func (g *group) take(from *group) {
	g.request = replica.Request{
		Shard: from.request.Shard, Operations: from.request.Operations, Until: g.request.Until,
		Leg: g.request.Leg, Caller: g.request.Caller,
	}
	g.fragments, g.writes, g.memory = from.fragments, from.writes, groupMemory{}
	if g.ids == noIDs { // the operations without ids may all have gone to other shards
		g.ids = from.ids
	}
	g.tried, g.hops = 0, 0
}

// addAgain assigns an operation to the shards that own its slots after a shard split. p says which fragment of its call
// the operation is. If a fragment of a multi-key command must be divided further, the call's joined reply expects the
// additional fragments.
func (s *splitter) addAgain(p fragment, op *command.Operation) {
	t := s.topology
	// A snapshot read is validated against this version of its shard. After the split, it may be another shard's.
	p.settled = command.Version{}
	if shard := t.shardOfKeys(op); shard != nil {
		s.add(shard.ID, p, *op)
		return
	}
	m := s.batch.merges[p.call]
	if m == nil {
		s.addFragments(p.call, op)
		return
	}
	shards := t.shardsOf(op)
	for _, sh := range shards {
		keys := make([]int, len(sh.Keys))
		for i, k := range sh.Keys {
			// The joined reply needs the position of each key in the original command, not in this fragment.
			keys[i] = p.keys[k]
		}
		s.add(sh.Of, fragment{call: p.call, keys: keys}, op.Fragment(sh.Keys))
	}
	m.Expect(len(shards) - 1)
}

// shardsOf divides the keys of an operation among their shards.
func (t *Topology) shardsOf(op *command.Operation) []command.KeyGroup[katakv.ShardID] {
	return command.GroupKeys(op, func(s katakv.Slot) katakv.ShardID {
		shard, _ := t.ShardAt(s)
		return shard.ID
	})
}
