package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Corruption checks that a node notices if its disk lost or changed synced data: it must not start, and must answer
// nobody, until its disk is replaced. Damage is done to nodes that are down. The zero value is ready to use.
type Corruption struct {
	damage map[katakv.NodeID]string
}

// Damaged records damage to synced data on a node's disk, such as "bit 5 of byte 812 of 000012.sst".
func (c *Corruption) Damaged(node katakv.NodeID, what string) {
	if c.damage == nil {
		c.damage = map[katakv.NodeID]string{}
	}
	c.damage[node] = what
}

// Replaced records that the node starts again with an empty disk.
func (c *Corruption) Replaced(node katakv.NodeID) { delete(c.damage, node) }

// Opened checks a node that opened its disk without an error.
func (c *Corruption) Opened(node katakv.NodeID) error { return c.checkIntact(node, "opened its disk") }

// Answered checks a node that answered a client or another node.
func (c *Corruption) Answered(node katakv.NodeID) error { return c.checkIntact(node, "answered") }

func (c *Corruption) checkIntact(node katakv.NodeID, did string) error {
	if len(c.damage) == 0 {
		return nil
	}
	if what, damaged := c.damage[node]; damaged {
		return fmt.Errorf("%v %s in spite of damage: %s", node, did, what)
	}
	return nil
}
