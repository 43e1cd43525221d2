package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Epochs checks the cluster map. A node's epoch never decreases; after a restart it is at least the one that was on
// disk. Maps of equal epochs are equal. The zero value is ready to use.
type Epochs struct {
	nodes map[katakv.NodeID]*epochs
	maps  map[katakv.Epoch]contents
}

// epochs are the epochs of the map that a node uses, and of the one on its disk.
type epochs struct{ seen, durable katakv.Epoch }

// contents is the digest of a map, and the first node that had it.
type contents struct {
	digest uint64
	node   katakv.NodeID
}

// RecordUsed records the epoch and the digest of the map that a node uses now.
func (e *Epochs) RecordUsed(node katakv.NodeID, epoch katakv.Epoch, digest uint64) error {
	mirror := e.node(node)
	if epoch < mirror.seen {
		return fmt.Errorf("%v went back from epoch %d to %d", node, mirror.seen, epoch)
	}
	mirror.seen = epoch
	return e.checkDigest(node, epoch, digest)
}

// Durable records the map that a node has on disk now.
func (e *Epochs) Durable(node katakv.NodeID, epoch katakv.Epoch, digest uint64) error {
	mirror := e.node(node)
	if epoch < mirror.durable {
		return fmt.Errorf("%v went back from epoch %d to %d on disk", node, mirror.durable, epoch)
	}
	mirror.durable = epoch
	return e.checkDigest(node, epoch, digest)
}

// Restarted records the map that a node uses after a restart.
func (e *Epochs) Restarted(node katakv.NodeID, epoch katakv.Epoch, digest uint64) error {
	mirror := e.node(node)
	if epoch < mirror.durable {
		return fmt.Errorf("%v has epoch %d after a restart, but had epoch %d on disk", node, epoch, mirror.durable)
	}
	mirror.seen = epoch
	return e.checkDigest(node, epoch, digest)
}

// checkDigest checks that a map has the same digest as the first one of its epoch.
func (e *Epochs) checkDigest(node katakv.NodeID, epoch katakv.Epoch, digest uint64) error {
	first, known := e.maps[epoch]
	if !known {
		e.maps[epoch] = contents{digest, node}
		return nil
	}
	if first.digest != digest {
		return fmt.Errorf("%v has a map of epoch %d with digest %016x, but that of %v had %016x", node, epoch, digest,
			first.node, first.digest)
	}
	return nil
}

func (e *Epochs) node(id katakv.NodeID) *epochs {
	mirror := e.nodes[id]
	if mirror == nil {
		if e.nodes == nil {
			e.nodes, e.maps = map[katakv.NodeID]*epochs{}, map[katakv.Epoch]contents{}
		}
		mirror = &epochs{}
		e.nodes[id] = mirror
	}
	return mirror
}
