package problems

import (
	"fmt"
	"time"
)

// clockStep reports running nodes whose wall clocks have jumped, or returns nil. Unlike the check for skew, it also
// fires if all nodes agree on the new time or there is only one node.
func clockStep(c *cluster) *Problem {
	describe := func(n *Node) string {
		switch {
		case n.down():
			return ""
		case n.ClockHeld != 0:
			return describeStep(n.ClockHeld) + ", which key expiry does not follow yet"
		case n.ClockStep != 0:
			return describeStep(n.ClockStep) + " in the last 10 minutes"
		}
		return ""
	}
	nodes := c.nodes(func(n *Node) bool { return describe(n) != "" })
	if len(nodes) == 0 {
		return nil
	}
	return &Problem{
		Summary: "The clock has stepped on " + c.list(nodes),
		Cause:   join(c.groupNodes(describe), "; "),
		Risk:    "If most clocks stay wrong, keys expire by the wrong time, also in standbys and restored backups.",
		Action:  "Check the time and its synchronization with NTP.",
		Nodes:   nodes,
	}
}

func describeStep(distance time.Duration) string {
	if distance < 0 {
		return fmt.Sprintf("%v back", -distance)
	}
	return fmt.Sprintf("%v forward", distance)
}
