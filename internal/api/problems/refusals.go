package problems

// limitRefusals reports the limits that clients of running nodes have recently run into, or returns nil.
func limitRefusals(c *cluster) *Problem {
	refuses := func(n *Node) bool { return len(n.Refusals) > 0 && !n.down() }
	nodes := c.nodes(refuses)
	if len(nodes) == 0 {
		return nil
	}
	causes := c.groupNodes(func(n *Node) string {
		if !refuses(n) {
			return ""
		}
		return join(n.Refusals, ". ")
	})
	return &Problem{
		Summary: "Requests were recently refused at a limit on " + c.list(nodes),
		Cause:   join(causes, ". "),
		Risk:    "Many libraries hide these errors, so an application may drop work or stop making progress.",
		Action:  "Apply the remedy in the cause. The node's log names the clients, and INFO refusals has the counts.",
		Nodes:   nodes,
	}
}
