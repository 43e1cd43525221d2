package backup

import (
	"bytes"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// Snapshot says where the shards of a consistent snapshot are pinned.
type Snapshot struct {
	ID     internode.SnapshotID `json:"id,string"`
	Shards []PinnedShard        `json:"shards"`
}

// PinnedShard is one shard of a [Snapshot].
type PinnedShard struct {
	Shard katakv.ShardID `json:"shard"`
	Index katakv.Index   `json:"index"`
	// Node has pinned the shard. Address is its HTTP address, or empty if that port is closed.
	Node    katakv.NodeID `json:"node,omitempty"`
	Address string        `json:"address"`
}

// SnapshotRequest asks a node for the shards that it has pinned.
type SnapshotRequest struct {
	// Node, if not zero, has pinned the shards. The node that gets the request relays them.
	Node           katakv.NodeID
	ID             internode.SnapshotID
	Shards         []katakv.ShardID
	BytesPerSecond int
	// WithoutFunctions, if not empty, is the reason why the reader must not get the function libraries.
	WithoutFunctions string
}

// ShardView is an engine snapshot with the state of a shard.
type ShardView struct {
	Shard katakv.ShardID
	View  engine.Reader
}

// SendSnapshot is [Send] for the pinned shards of a consistent snapshot. Function libraries and index definitions
// follow the list of shards, if one of these shards stores them. See [SnapshotRequest] for withoutFunctions.
func SendSnapshot(views []ShardView, now time.Time, withoutFunctions string, emit func(frame []byte) error) error {
	s, err := newSending(views, now, emit)
	if err != nil {
		return err
	}
	var extras Extras
	for i := range views {
		indexes, err := definitions.Export(views[i].View, views[i].Shard)
		if err != nil {
			return err
		}
		if indexes != nil {
			extras.Indexes = indexes
		}
		functions, err := readFunctions(views[i].View, &s.metas[i])
		switch {
		case err != nil:
			return err
		case functions == nil:
		case withoutFunctions != "":
			extras.LeftOut = []string{"functions: " + withoutFunctions}
		default:
			extras.Functions = functions
		}
	}
	if err := s.sendJSON(kindView, s.heads); err != nil {
		return err
	}
	if err := s.sendJSON(kindFunctions, extras); err != nil {
		return err
	}
	return s.sendShards(nil)
}

// readFunctions returns the function libraries as FUNCTION DUMP does, or nil if the shard stores none.
func readFunctions(view engine.Reader, meta *layout.Meta) (functions []byte, err error) {
	_, err = logical.NewScriptsExport(view, meta).Next(func(r *logical.Exported) bool {
		if r.Database == slot.Functions && bytes.Equal(r.Key, scripting.LibrariesKey) {
			functions = bytes.Clone(r.Value)
		}
		return true
	})
	return functions, err
}
