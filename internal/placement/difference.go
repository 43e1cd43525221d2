package placement

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/strictjson"
)

// Difference is what has changed from one cluster map to a later one. The map of a thousand nodes takes megabytes, and
// most changes concern one shard.
type Difference struct {
	// From is the epoch of the earlier map.
	From katakv.Epoch `json:"from"`
	// Map is the later map with only those nodes and shards that are new or have changed.
	Map Map `json:"map"`
	// RemovedNodes are no longer in the later map. Shards are never removed.
	RemovedNodes []katakv.NodeID `json:"removedNodes,omitempty"`
	// Checksum is that of the whole later map, encoded.
	Checksum uint32 `json:"checksum"`
}

// errOtherMap is the error of applying a difference to a map that lacks other changes as well.
var errOtherMap = errors.New("the difference does not apply to this cluster map")

// NewDifference returns the delta from a cluster map to a later one, which nodes send instead of the whole map.
func NewDifference(before, after *Map) *Difference {
	d := &Difference{From: before.Epoch, Map: *after, Checksum: after.checksum()}
	d.Map.Nodes = changed(before.Nodes, after.Nodes, func(n *Node) katakv.NodeID { return n.ID })
	d.Map.Shards = changed(before.Shards, after.Shards, func(s *Shard) katakv.ShardID { return s.ID })
	for i := range before.Nodes {
		if id := before.Nodes[i].ID; after.Node(id) == nil {
			d.RemovedNodes = append(d.RemovedNodes, id)
		}
	}
	return d
}

func (m *Map) checksum() uint32 { return crc32.Checksum(m.Encode(), crc32.MakeTable(crc32.Castagnoli)) }

// changed returns the elements of after that are new or differ from the element with the same id in before. Both lists
// are sorted by id.
func changed[T any, ID cmp.Ordered](before, after []T, id func(*T) ID) []T {
	found := []T{}
	for i, j := 0, 0; i < len(after); i++ {
		for j < len(before) && id(&before[j]) < id(&after[i]) {
			j++
		}
		if j == len(before) || !reflect.DeepEqual(before[j], after[i]) {
			found = append(found, after[i])
		}
	}
	return found
}

// merged merges two lists that are sorted by id. An element of newer replaces the element of before with the same id.
func merged[T any, ID cmp.Ordered](before, newer []T, id func(*T) ID) []T {
	all := make([]T, 0, len(before)+len(newer))
	for i := range before {
		for len(newer) > 0 && id(&newer[0]) < id(&before[i]) {
			all, newer = append(all, newer[0]), newer[1:]
		}
		if len(newer) > 0 && id(&newer[0]) == id(&before[i]) {
			all, newer = append(all, newer[0]), newer[1:]
			continue
		}
		all = append(all, before[i])
	}
	return append(all, newer...)
}

// Encode returns the difference as JSON.
func (d *Difference) Encode() []byte {
	data, err := json.Marshal(d)
	invariant.NoError(err, "encode a difference of cluster maps")
	return data
}

// ApplyDifferences applies a peer's encoded deltas to m, in order, and returns the resulting cluster map. The first may
// begin at an earlier epoch than m, since a delta holds whole nodes and shards. Only the final map is verified against
// its checksum. After an error the caller must fetch the whole map.
func (m *Map) ApplyDifferences(encoded [][]byte) (*Map, error) {
	next, checksum := m, uint32(0)
	for _, data := range encoded {
		var d Difference
		if err := strictjson.Decode(data, &d); err != nil {
			return nil, fmt.Errorf("decode a difference of cluster maps: %w", err)
		}
		if d.From > next.Epoch || d.Map.Cluster != m.Cluster {
			return nil, errOtherMap
		}
		later := d.Map
		later.Nodes = merged(next.Nodes, d.Map.Nodes, func(n *Node) katakv.NodeID { return n.ID })
		later.Nodes = slices.DeleteFunc(later.Nodes, func(n Node) bool { return slices.Contains(d.RemovedNodes, n.ID) })
		later.Shards = merged(next.Shards, d.Map.Shards, func(s *Shard) katakv.ShardID { return s.ID })
		next, checksum = &later, d.Checksum
	}
	if next == m || next.checksum() != checksum {
		return nil, errOtherMap
	}
	if err := CheckLevel(next.Cluster, next.FeatureLevel); err != nil {
		return nil, err
	}
	return next, next.Validate()
}
