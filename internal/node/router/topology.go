package router

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// ErrNoCluster is the answer of a node that has no cluster map yet.
var ErrNoCluster = katakv.Errorf(katakv.CodeLoading,
	"this node is not part of a cluster yet: see its log, or without --peers and --join run katakv cluster create")

// ErrCanceled ends a read of several steps whose context has ended.
var ErrCanceled = katakv.Errorf(katakv.CodeClusterDown,
	"the client disconnected, or the node is stopping: retry on another node")

// Topology is one node's view of the cluster: the map and who leads. It is immutable.
type Topology struct {
	// Version rises with every change that the router makes to its view.
	Version uint64
	Self    katakv.NodeID
	Map     *placement.Map // nil until the node is part of a cluster
	// Leaders has the last known leader of each shard, parallel to Map.Shards. Every shard has one: if none was ever
	// known, it is the node that should lead by the map.
	Leaders []katakv.NodeID
	// shardOf maps each slot to its position in Map.Shards.
	shardOf []uint16
}

// NewTopology returns a routing view of a cluster map, which may be nil, with a table from each slot to its shard.
// leaders returns the last known leader of a shard, or zero.
func NewTopology(self katakv.NodeID, m *placement.Map, leaders func(katakv.ShardID) katakv.NodeID) *Topology {
	t := &Topology{Self: self, Map: m}
	if m == nil {
		return t
	}
	t.shardOf = make([]uint16, katakv.SlotCount)
	for i := range m.Shards {
		s := &m.Shards[i]
		// The meta shard owns no slots.
		if s.Slots == nil {
			continue
		}
		for slot := int(s.Slots.First); slot <= int(s.Slots.Last); slot++ {
			t.shardOf[slot] = uint16(i)
		}
	}
	return t.withLeaders(leaders)
}

// withLeaders returns the same view with other leaders. Leaders change often and slots seldom, so both views share the
// index of slots. Map must not be nil.
func (t *Topology) withLeaders(leaders func(katakv.ShardID) katakv.NodeID) *Topology {
	next := *t
	next.Leaders = make([]katakv.NodeID, len(t.Map.Shards))
	for i := range t.Map.Shards {
		s := &t.Map.Shards[i]
		next.Leaders[i] = cmp.Or(leaders(s.ID), s.Leader)
	}
	return &next
}

// withChangedLeaders returns a copy of the view with the leaders of some shards updated. Views are immutable, so the
// list of leaders is copied on the first real change. Without one, as when the node that should lead reports that it
// does, both views share the list.
func (t *Topology) withChangedLeaders(shards []katakv.ShardID, leaders func(katakv.ShardID) katakv.NodeID) *Topology {
	next, shared := *t, true
	for _, id := range shards {
		i, found := t.Map.Position(id)
		if !found {
			continue
		}
		if node := cmp.Or(leaders(id), t.Map.Shards[i].Leader); node != next.Leaders[i] {
			if shared {
				next.Leaders, shared = slices.Clone(t.Leaders), false
			}
			next.Leaders[i] = node
		}
	}
	return &next
}

// ShardAt returns the shard that owns slot and its last known leader. Map must not be nil.
func (t *Topology) ShardAt(slot katakv.Slot) (*placement.Shard, katakv.NodeID) {
	i := t.shardOf[slot]
	return &t.Map.Shards[i], t.Leaders[i]
}

// shardOfKeys returns the shard that owns all keys of an operation; nil: they belong to several.
func (t *Topology) shardOfKeys(op *command.Operation) *placement.Shard {
	if lone := t.loneShard(); lone != nil {
		return lone
	}
	shard, _ := t.ShardAt(op.Slot())
	// With AnySlot, the shard refuses the operation as a whole if it lacks one of the other keys.
	if op.AnySlot {
		return shard
	}
	keys := op.NumKeys()
	for i := 1; i < keys; i++ {
		if other, _ := t.ShardAt(op.KeySlot(i)); other != shard {
			return nil
		}
	}
	return shard
}

// InOneShard reports whether all keys of an operation belong to one shard.
func (t *Topology) InOneShard(op *command.Operation) bool { return t.shardOfKeys(op) != nil }

// Sharded reports whether the slots are divided among several shards. The topology must have a map.
func (t *Topology) Sharded() bool { return t.loneShard() == nil }

// Standalone reports whether the cluster has one node and one shard.
func (t *Topology) Standalone() bool { return t.Map != nil && len(t.Map.Nodes) == 1 && !t.Sharded() }

// loneShard returns the shard that has all slots, or nil. With it no key needs to be hashed.
func (t *Topology) loneShard() *placement.Shard {
	if first, _ := t.ShardAt(0); first.Slots.Len() == katakv.SlotCount {
		return first
	}
	return nil
}

// Node returns the node with the id, or nil.
func (t *Topology) Node(id katakv.NodeID) *placement.Node {
	if t.Map == nil {
		return nil
	}
	return t.Map.Node(id)
}

// SetMap switches to a newer cluster map; an older one is ignored. It publishes a new topology, and retries all parked
// requests, since the map may name their shard's leader. self is this node's id.
func (r *Router) SetMap(self katakv.NodeID, m *placement.Map) {
	if r.cluster.topology.Map != nil && m.Epoch <= r.cluster.topology.Map.Epoch {
		return
	}
	r.cluster.self = self
	r.out.Topology = r.cluster.rebuildTopology(m)
	r.retryParked(func(*group) bool { return true })
}

// Topology returns the current view of the cluster.
func (r *Router) Topology() *Topology { return r.cluster.topology }

// Loading returns the reason why the node serves no data yet, or nil.
func (t *Topology) Loading() *katakv.Error {
	switch {
	case t.Map == nil:
		return ErrNoCluster
	case t.Map.BelowMinLevel():
		return t.Map.MinLevelError(t.Self)
	}
	return nil
}
