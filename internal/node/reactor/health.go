package reactor

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Health says which shards and nodes work, as far as a node knows. It derives from the gossip of all nodes, so nodes
// that hear each other get the same result.
type Health struct {
	// Map is the cluster map that the other fields are about; nil: the node belongs to no cluster.
	Map *placement.Map
	// Down are the shards that take no writes now, in the map's order. Leaderless are those of them without a leader;
	// the leaders of the others are short of disk space.
	Down, Leaderless []katakv.ShardID
	// Lagging are the voters that lack log entries, as reported by the leaders of their shards.
	Lagging []wire.Lagging
	// Reindexing counts for each node the replicas whose search indexes are not ready, though they exist elsewhere.
	Reindexing map[katakv.NodeID]int
	// Locked are the shards in which a transaction has locked keys for long.
	Locked []wire.Locked
	// Suspects are the nodes that do not answer this one.
	Suspects []katakv.NodeID
	// Slow are the nodes that answer, but are much slower than their peers.
	Slow []SlowNode
	// Leaving are the nodes whose graceful shutdown has begun. A node that has postponed it is ready again, because
	// clients may have no other node.
	Leaving []katakv.NodeID
	// Readdressed are the peers that clients may not reach by name yet; see [Reactor.Readdressed].
	Readdressed []katakv.NodeID
	// SentinelUsed says that the cluster has Sentinel clients.
	SentinelUsed bool
}

// SlowNode is a slow node with its latest report.
type SlowNode struct {
	Node katakv.NodeID
	wire.Latency
}

// errNoCluster is the problem of a node that waits for a cluster.
var errNoCluster = errors.New("not part of a cluster yet: the log says what this node is waiting for")

// ErrDrained is the problem of a healthy node that should get no new clients, because it is about to be removed.
var ErrDrained = errors.New("this node is drained: remove it, or run katakv undrain")

// maxNamedShards is how many shards a message names.
const maxNamedShards = 5

// Health computes this node's view of the cluster's health from its own state and the latest gossip of the peers that
// it does not suspect. A shard accepts writes if one of those nodes reports that it leads the shard, and the disks of a
// majority of its voters have space. A leader without a majority steps down, and reports that.
func (m *Reactor) Health() Health {
	t := m.host.Topology()
	if t.Map == nil {
		return Health{}
	}
	h := Health{Map: t.Map, Reindexing: make(map[katakv.NodeID]int), Readdressed: m.readdressedNodes()}
	h.Suspects, _ = m.PeerStates()
	leaders, hasSpace := make(map[katakv.ShardID]bool, len(t.Map.Shards)), make(map[katakv.NodeID]bool)
	receivers := make(map[katakv.ShardID]katakv.NodeID) // of snapshots
	take := func(node katakv.NodeID, g *wire.Gossip) {
		hasSpace[node] = !g.DiskNearlyFull
		if len(g.Reindexing) > 0 {
			h.Reindexing[node] = len(g.Reindexing)
		}
		if g.Latency.Slow() {
			h.Slow = append(h.Slow, SlowNode{Node: node, Latency: g.Latency})
		}
		if g.Clients.Leaving && !g.Clients.Postponed {
			h.Leaving = append(h.Leaving, node)
		}
		if g.Clients.SentinelUsed && g.Clients.Sentinel != "" && t.Map.Settings.Follow == "" {
			h.SentinelUsed = true
		}
		for _, l := range g.Leading {
			leaders[l.Shard] = true
		}
		h.Lagging, h.Locked = append(h.Lagging, g.Lagging...), append(h.Locked, g.Locked...)
		for _, c := range g.Measured.Copies {
			if c.Sent > 0 {
				receivers[c.Shard] = c.Node
			}
		}
	}
	own := m.host.Own()
	defer panics.Fatal() // recovery from a panic would leave the router locked
	m.locks.Router.Lock()
	own.Leading, own.Latency = m.router.Leading(), m.gossip.latency
	own.Lagging, own.Locked = m.troublesOf(own.Leading)
	take(t.Self, &own)
	for i := range t.Map.Nodes {
		id := t.Map.Nodes[i].ID
		if gossip := m.lastGossip[id]; gossip != nil && id != t.Self && !slices.Contains(h.Suspects, id) {
			take(id, gossip)
		}
	}
	m.locks.Router.Unlock()
	for i := range t.Map.Shards {
		s := &t.Map.Shards[i]
		led := leaders[s.ID]
		if !led {
			h.Leaderless = append(h.Leaderless, s.ID)
		}
		withSpace, full, voters := 0, false, s.Voters()
		for _, r := range voters {
			if free, answers := hasSpace[r.Node]; free {
				withSpace++
			} else if answers {
				full = true
			}
		}
		// A full disk never refuses changes of the cluster map, so the meta shard is down only without a leader.
		lacksSpace := full && withSpace <= len(voters)/2 && s.ID != katakv.MetaShard
		if !led || lacksSpace || quorumAwaits(voters, receivers[s.ID], h.Suspects) {
			h.Down = append(h.Down, s.ID)
		}
	}
	return h
}

// quorumAwaits reports whether the reachable voters are a majority only with the receiver of a snapshot. That answers
// heartbeats, so the shard keeps its leader, but it acknowledges no write until the snapshot has arrived.
func quorumAwaits(voters []placement.Replica, receiver katakv.NodeID, suspects []katakv.NodeID) bool {
	others, isVoter := 0, false
	for _, r := range voters {
		if r.Node == receiver {
			isVoter = true
		} else if !slices.Contains(suspects, r.Node) {
			others++
		}
	}
	return isVoter && others <= len(voters)/2
}

// Problem returns an error that names the shards that take no writes, or nil.
func (h *Health) Problem() error {
	switch {
	case h.Map == nil:
		return errNoCluster
	case len(h.Down) == 0:
		return nil
	}
	return fmt.Errorf("%d of %d shards take no writes: %s", len(h.Down), len(h.Map.Shards), nameShards(h.Down))
}

// SlotsServed counts the slots whose shards take writes.
func (h *Health) SlotsServed() int {
	if h.Map == nil {
		return 0
	}
	served := katakv.SlotCount
	for _, id := range h.Down {
		if s := h.Map.Shard(id); s != nil && s.Slots != nil {
			served -= s.Slots.Len()
		}
	}
	return served
}

// NodeProblem is the readiness check of a node: it returns why the node should get no clients, or nil. Shards that have
// lost their quorum do not count, because the node cannot repair them, and its other shards must still serve clients.
func (h *Health) NodeProblem(node katakv.NodeID) error {
	if h.Map == nil {
		return errNoCluster
	}
	if h.Map.BelowMinLevel() {
		return h.Map.MinLevelError(node)
	}
	if slices.Contains(h.Leaving, node) {
		return errors.New("this node is shutting down")
	}
	if len(h.Leaderless) == len(h.Map.Shards) {
		return errors.New("no shard has a leader, as far as this node knows")
	}
	if h.Map.Drained(node) {
		return ErrDrained
	}
	if old := h.predecessor(node); old != 0 {
		return fmt.Errorf("this node replaces %v, whose replicas are not rebuilt yet", old)
	}
	leaderless, lags := make(map[katakv.ShardID]bool, len(h.Leaderless)), map[katakv.ShardID]bool{}
	for _, id := range h.Leaderless {
		leaderless[id] = true
	}
	for _, l := range h.Lagging {
		if l.Node == node {
			lags[l.Shard] = true
		}
	}
	var waiting, lagging []katakv.ShardID
	for i := range h.Map.Shards {
		s := &h.Map.Shards[i]
		if r, ok := s.ReplicaOn(node); !ok || !r.Votes() {
			continue
		}
		switch {
		case lags[s.ID]:
			lagging = append(lagging, s.ID)
		case leaderless[s.ID] && !h.lost(s):
			waiting = append(waiting, s.ID)
		}
	}
	switch {
	case len(waiting) > 0:
		return fmt.Errorf("%d of this node's shards have no leader yet: %s", len(waiting), nameShards(waiting))
	case len(lagging) > 0:
		return fmt.Errorf("%s of this node %s the latest writes: %s", english.Count(len(lagging), "replica"),
			english.Plural(len(lagging), "lacks", "lack"), nameShards(lagging))
	}
	return nil
}

// predecessor returns the dead node that node replaces, or zero: an older node with the same peer address that is still
// a voter of some shard. The replacement is not ready until those replicas are rebuilt. Shards without a leader do not
// count, because they cannot replace a voter.
func (h *Health) predecessor(node katakv.NodeID) katakv.NodeID {
	self := h.Map.Node(node)
	for i := range h.Map.Nodes {
		old := &h.Map.Nodes[i]
		if self == nil || old.ID >= node || old.State != placement.NodeDead ||
			old.Addresses.Peer != self.Addresses.Peer {
			continue
		}
		for j := range h.Map.Shards {
			s := &h.Map.Shards[j]
			if r, ok := s.ReplicaOn(old.ID); ok && r.Votes() && !slices.Contains(h.Leaderless, s.ID) {
				return old.ID
			}
		}
	}
	return 0
}

// lost reports whether a shard has lost its quorum: at least half of its voters are on suspected nodes, so it cannot
// elect a leader.
func (h *Health) lost(s *placement.Shard) bool {
	voters, silent := s.Voters(), 0
	for _, r := range voters {
		if slices.Contains(h.Suspects, r.Node) {
			silent++
		}
	}
	return 2*(len(voters)-silent) <= len(voters)
}

// nameShards lists the first maxNamedShards shards for an error message.
func nameShards(shards []katakv.ShardID) string {
	names := make([]string, 0, maxNamedShards+1)
	for _, id := range shards[:min(len(shards), maxNamedShards)] {
		names = append(names, id.String())
	}
	if len(shards) > maxNamedShards {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}

// recordTroubles stores what a core reports about the shards that it leads: lagging voters, and keys that a transaction
// has locked for long. An empty report clears the shard's entry. It schedules gossip, from which all nodes compute the
// cluster's health.
func (m *Reactor) recordTroubles(troubles []core.Trouble) {
	if len(troubles) == 0 {
		return
	}
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	for _, t := range troubles {
		m.troubles[t.Shard] = t
		if len(t.Lagging) == 0 && t.LockedSince == 0 {
			delete(m.troubles, t.Shard)
		}
	}
	m.gossip.due = true
}

// troublesOf returns the lagging voters and the long-held transaction locks of the shards that this node leads, for
// gossip and health reports. It ignores the entries of other shards, which may be stale. The caller holds the lock of
// the router.
func (m *Reactor) troublesOf(leading []wire.Leading) (lagging []wire.Lagging, locked []wire.Locked) {
	for _, l := range leading {
		t := m.troubles[l.Shard]
		for _, node := range t.Lagging {
			lagging = append(lagging, wire.Lagging{Shard: l.Shard, Node: node})
		}
		if t.LockedSince != 0 {
			locked = append(locked, wire.Locked{Shard: l.Shard, Since: uint64(t.LockedSince)})
		}
	}
	return lagging, locked
}
