package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/katakv/katakv"
)

// Measurements are what the planning of moves knows besides the map. With the zero value, all shards and disks count
// as alike, and everything fits.
type Measurements struct {
	// Sizes has the bytes that one replica of each shard takes. A shard is missing until it is measured.
	Sizes map[katakv.ShardID]int64
	// Unconfirmed has the largest report of each shard that is missing in Sizes. A running copy keeps that much room.
	Unconfirmed map[katakv.ShardID]int64
	// Nodes has the nodes that have reported their disks.
	Nodes map[katakv.NodeID]NodeSpace
	// Full are the nodes whose disks are nearly full, or [Disk.IsShort]. They get no replica.
	Full []katakv.NodeID
	// Unreliable are the nodes to which copies make no progress. A shard is repaired there only if nowhere else.
	Unreliable []katakv.NodeID
}

// NodeSpace is the disk of a node, and what was on it when it was measured.
type NodeSpace struct {
	Disk
	// Stored are the shards whose data the measurement includes, sorted. Other replicas still need their space.
	Stored []katakv.ShardID
}

// unlimitedRoom is the room of a disk that is not measured. Sums of such values do not overflow.
const unlimitedRoom = math.MaxInt64 / 4

// Knows reports whether the shard and the targets of a move are measured, if anything is.
func (ms *Measurements) Knows(move *BeginMove) bool {
	if ms.Nodes == nil || move.Target == 0 {
		return true
	}
	_, hasSize := ms.Sizes[move.Shard]
	_, hasTarget := ms.Nodes[move.Target]
	_, hasSecondTarget := ms.Nodes[cmp.Or(move.SecondTarget, move.Target)]
	return hasSize && hasTarget && hasSecondTarget
}

// Fits reports whether the targets of a move have room for it, in addition to the moves under way in m.
func (ms *Measurements) Fits(m *Map, move *BeginMove) bool {
	if move.Target == 0 {
		return true
	}
	rooms := ms.rooms(m)
	return min(rooms[move.Target], rooms[cmp.Or(move.SecondTarget, move.Target)]) >= ms.Sizes[move.Shard]
}

// rooms returns how many bytes each node can take once the moves under way have arrived. Replicas that leave do not
// count, since only a later compaction returns their space.
func (ms *Measurements) rooms(m *Map) map[katakv.NodeID]int64 {
	rooms := make(map[katakv.NodeID]int64, len(m.Nodes))
	for i := range m.Nodes {
		id := m.Nodes[i].ID
		rooms[id] = unlimitedRoom
		if disk := ms.Nodes[id].Disk; disk != (Disk{}) {
			rooms[id] = disk.Room()
		}
	}
	for i := range m.Shards {
		s := &m.Shards[i]
		for _, r := range s.Replicas {
			if !r.Leaving && !ms.stores(r.Node, s.ID) {
				rooms[r.Node] -= ms.Sizes[s.ID]
			}
			if !r.Leaving && s.Move != nil && s.Move.adds(r.ID) {
				rooms[r.Node] -= ms.Unconfirmed[s.ID]
			}
		}
	}
	for _, id := range ms.Full {
		rooms[id] = min(rooms[id], -1)
	}
	return rooms
}

func (ms *Measurements) stores(node katakv.NodeID, shard katakv.ShardID) bool {
	_, found := slices.BinarySearch(ms.Nodes[node].Stored, shard)
	return found
}

// covers reports whether all shards and the active nodes with their replicas are measured, as balancing needs. A
// shard without a running node never will be, and neither may a node that has only just been added.
func (ms *Measurements) covers(m *Map) bool {
	if ms.Nodes == nil {
		return true
	}
	for i := range m.Shards {
		_, hasSize := ms.Sizes[m.Shards[i].ID]
		for _, r := range m.Shards[i].Replicas {
			_, hasDisk := ms.Nodes[r.Node]
			isAwaited := r.Votes() && m.Node(r.Node).State == NodeActive
			if isAwaited && !(hasSize && hasDisk) {
				return false
			}
		}
	}
	return true
}

// Forecast returns estimates for after, which is the measured map before with changes that may not be made yet. The
// bytes of a shard are divided by slots among the shards into which it is split, and a new node has a disk of the usual
// size. A plan for the result shows what will happen once everything is measured.
func (ms *Measurements) Forecast(before, after *Map) *Measurements {
	if ms.Nodes == nil {
		return ms
	}
	forecast := *ms
	forecast.Sizes = make(map[katakv.ShardID]int64, len(after.Shards))
	forecast.Nodes = make(map[katakv.NodeID]NodeSpace, len(after.Nodes))
	for i := range after.Nodes {
		id := after.Nodes[i].ID
		forecast.Nodes[id] = NodeSpace{Disk: ms.Nodes[id].Disk}
	}
	parts := partsOf(before, after, ms.Sizes)
	for i := range after.Shards {
		s := &after.Shards[i]
		part := parts[s.ID]
		forecast.Sizes[s.ID] = int64(part.share * float64(ms.Sizes[part.origin]))
		for _, r := range s.Replicas {
			if ms.stores(r.Node, part.origin) {
				space := forecast.Nodes[r.Node]
				space.Stored = append(space.Stored, s.ID)
				forecast.Nodes[r.Node] = space
			}
		}
	}
	return &forecast
}
