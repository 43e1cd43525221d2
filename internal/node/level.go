package node

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A node whose program does not support the feature level of its cluster must not take part. It learns that from its
// own disk or from another node, and stops. Its data stays as it was.

// FeatureLevel returns the feature level of the cluster, as far as this node knows: every member supports it. Check it
// before anything is written or sent that older programs cannot read. It never falls. Zero: this node waits for a
// cluster.
func (n *Node) FeatureLevel() katakv.FeatureLevel {
	level, _ := n.mapVersion()
	return level
}

// mapVersion returns the feature level and the epoch of this node's map; transport calls it.
func (n *Node) mapVersion() (katakv.FeatureLevel, katakv.Epoch) {
	m := n.Topology().Map
	if m == nil {
		return 0, 0
	}
	return m.FeatureLevel, m.Epoch
}

// stopIfOutdated stops the node if err says that its cluster has a feature level which this program does not support.
// It reports whether it did.
func (n *Node) stopIfOutdated(err error) bool {
	level, ok := errors.AsType[*placement.LevelError](err)
	if ok = ok && level.Cluster == n.transport.Identity().Cluster; ok {
		n.fail(level)
	}
	return ok
}

// checkOwnMap returns an error if this program does not support the newest map, which is in the meta shard's replica.
// The copy of the map in the data directory may be older.
func checkOwnMap(e engine.Engine) error {
	encoded, err := layout.ReadMap(e)
	if err != nil {
		return nil //nolint:nilerr // there is no replica of the meta shard here
	}
	_, err = placement.Decode(encoded)
	if level, ok := errors.AsType[*placement.LevelError](err); ok {
		return level
	}
	return nil // the replica reports any other error
}

// admitLevel returns why this node and another one cannot communicate, or "": the program of one of them does not
// support the feature level.
func (n *Node) admitLevel(hello *wire.Hello) string {
	level := max(n.FeatureLevel(), hello.FeatureLevel)
	id, supports := hello.From, hello.MaxFeatureLevel
	if katakv.MaxFeatureLevel < level {
		id, supports = n.transport.Identity().Self, katakv.MaxFeatureLevel
	}
	if supports >= level {
		return ""
	}
	return fmt.Sprintf("node %v supports feature level %d, the cluster is at %d: start a newer katakv there",
		id, supports, level)
}

// catchUp asks a node that has connected for its cluster map if that is newer.
func (n *Node) catchUp(hello *wire.Hello) {
	if _, epoch := n.mapVersion(); hello.Epoch <= epoch {
		return
	}
	if address, ok := n.resolve(hello.From); ok {
		n.pullMap(address)
	}
}
