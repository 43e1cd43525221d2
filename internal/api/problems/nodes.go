package problems

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// maxClockSkew is the difference up to which key expiry treats two clocks as equal.
	maxClockSkew = 2 * time.Second
	// certificateNotice leaves time for a manual renewal.
	certificateNotice = 14 * 24 * time.Hour

	freeDiskSpace    = "Delete data, free disk space, or add a node."
	renewCertificate = "Replace the certificate files. Nodes reload them without a restart."
)

// nodeDown reports the nodes that are unreachable or declared dead, or returns nil. The advice depends on what, if
// anything, keeps their replicas from being rebuilt on other nodes.
func nodeDown(c *cluster) *Problem {
	nodes := c.nodes((*Node).down)
	if len(nodes) == 0 {
		return nil
	}
	p := &Problem{
		Summary: fmt.Sprintf(english.Plural(len(nodes), "Node %s is down", "Nodes %s are down"), c.list(nodes)),
		Risk:    c.nextFailure(),
		Action:  english.Plural(len(nodes), "Restart the node", "Restart the nodes"),
		Nodes:   nodes,
	}
	// Unreachable nodes that are not declared dead yet. Their replicas are not being rebuilt.
	undeclared := c.nodes(func(n *Node) bool { return n.Unreachable && !n.Dead })
	switch {
	case c.quorumLost():
		p.Action += ", or repair the network."
	case len(c.nodes(func(n *Node) bool { return n.down() && n.Replicas > 0 })) == 0:
		p.Action = fmt.Sprintf("%v has no replicas. Unless it will return, run 'katakv remove %[1]v'.", nodes[0])
	case c.missingNodes() > 0 && len(undeclared) > 0:
		p.Action += fmt.Sprintf(". If the data is lost, run 'katakv dead %v' and start a replacement.", undeclared[0])
	case c.missingNodes() > 0:
		p.Action += ", or start a replacement with an empty data directory."
	case c.Settings.Hold:
		p.Action += ". Replicas are not rebuilt while moves are paused."
	case len(undeclared) == 0:
		p.Action = fmt.Sprintf("Once the replicas are rebuilt, run 'katakv remove %v'.", nodes[0])
	default:
		p.Action += fmt.Sprintf(". After %v of downtime, replicas are rebuilt on other nodes.",
			cmp.Or(c.Settings.DeadAfter, placement.DefaultDeadAfter))
	}
	return p
}

// nextFailure describes the worst outcome of losing one more node, for the risk of a node-down problem. It finds the
// node on which the most shards depend for their quorum.
func (c *cluster) nextFailure() string {
	worst, needed := 0, map[katakv.NodeID]int{}
	for i := range c.Shards {
		// Only a shard with exactly a quorum of live voters is lost by one more failure.
		if c.margin(&c.Shards[i]) != 0 {
			continue
		}
		for _, r := range c.Shards[i].Replicas {
			if r.Votes() && !c.down[r.Node] {
				needed[r.Node]++
				worst = max(worst, needed[r.Node])
			}
		}
	}
	switch {
	case worst > 0:
		return fmt.Sprintf("One more node failure can make %s unavailable.", english.Count(worst, "shard"))
	case c.quorumLost():
		return "Shards without a quorum stay unavailable until enough nodes return."
	default:
		return "All shards can tolerate one more node failure."
	}
}

// replicaLag reports running nodes whose replicas lack the latest writes, or returns nil. Nodes that are down are
// reported by nodeDown.
func replicaLag(c *cluster) *Problem {
	nodes := c.nodes(func(n *Node) bool { return n.LaggingReplicas > 0 && !n.down() })
	if len(nodes) == 0 {
		return nil
	}
	return &Problem{
		Summary: "Replicas on " + c.list(nodes) + " are behind their leaders",
		Risk:    "If another node fails, writes can stall until these replicas catch up.",
		Action:  "Run 'katakv status --wait' before stopping a node. Without progress, check disk and network load.",
		Nodes:   nodes,
	}
}

// diskNearlyFull reports the nodes that have little disk space left, or returns nil.
func diskNearlyFull(c *cluster) *Problem {
	nodes := c.nodes(func(n *Node) bool { return n.DiskNearlyFull })
	if len(nodes) == 0 {
		return nil
	}
	return &Problem{
		Summary: "The disk is nearly full on " + c.list(nodes),
		Risk:    "A node shuts down before its disk fills up. Without space on most replicas, a shard only deletes.",
		Action:  freeDiskSpace,
		Nodes:   nodes,
	}
}

// slowNode reports the nodes that leaders avoid because their disk or network is much slower than that of their peers,
// or less reliable. It returns nil if there are none.
func slowNode(c *cluster) *Problem {
	isSlow := func(n *Node) bool { return n.SlowDisk != nil || n.SlowNetwork != nil }
	nodes := c.nodes(func(n *Node) bool { return isSlow(n) || n.UnreliableNetwork != nil })
	if len(nodes) == 0 {
		return nil
	}
	disks := c.groupNodes(func(n *Node) string { return n.SlowDisk.describe("disk") })
	networks := c.groupNodes(func(n *Node) string { return n.SlowNetwork.describe("network") })
	faults := c.groupNodes(func(n *Node) string { return n.UnreliableNetwork.describe() })
	summary := english.Plural(len(nodes),
		"Node %s is much slower than its peers", "Nodes %s are much slower than their peers")
	problem := &Problem{
		Cause:  join(slices.Concat(disks, networks, faults), "; "),
		Risk:   "Leaders avoid slow nodes. If another node fails, writes can become slow.",
		Action: "Repair the disk or network, or replace the node. Leaders return once it stays fast.",
		Nodes:  nodes,
	}
	if len(c.nodes(isSlow)) == 0 {
		summary = english.Plural(len(nodes), "Node %s has an unreliable network", "Nodes %s have unreliable networks")
		problem.Risk = "Leaders avoid such nodes. If another node fails, writes can stall."
		problem.Action = "Repair the network, or replace the node. Leaders return once it stays reliable."
	}
	problem.Summary = fmt.Sprintf(summary, c.list(nodes))
	return problem
}

// describe returns the cause of a slow-node problem for an unreliable network, or "" if u is nil.
func (u *Unreliability) describe() string {
	switch {
	case u == nil:
		return ""
	case u.Outages > 0:
		return fmt.Sprintf("it has recently lost contact with its peers %d times", u.Outages)
	case u.LossPercent > 0:
		return fmt.Sprintf("about %d%% of its packets are lost", u.LossPercent)
	default:
		return "it lost packets until recently"
	}
}

// describe returns the cause of a slow-node problem for resource, which is "disk" or "network". s is nil if the
// resource is not slow; the result is then empty.
func (s *Slowness) describe(resource string) string {
	switch {
	case s == nil:
		return ""
	case s.LatencyMillis == 0:
		return "the " + resource + " was slow until recently"
	default:
		return fmt.Sprintf("%s latency is about %d ms", resource, s.LatencyMillis)
	}
}

// clockSkew reports running nodes whose wall clocks differ from the median by more than maxClockSkew, or returns nil.
// The offsets are relative to the observing node. Comparing with the median makes an observer whose own clock is wrong
// report itself, instead of all other nodes.
func clockSkew(c *cluster) *Problem {
	live := slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return n.down() })
	if len(live) == 0 {
		return nil
	}
	slices.SortStableFunc(live, func(a, b Node) int { return cmp.Compare(a.ClockOffset, b.ClockOffset) })
	median := &live[len(live)/2]
	describe := func(n *Node) string {
		switch skew := n.ClockOffset - median.ClockOffset; {
		case n.down() || skew.Abs() <= maxClockSkew:
			return ""
		case skew > 0:
			return fmt.Sprintf("%v ahead of %v", skew, median.ID)
		default:
			return fmt.Sprintf("%v behind %v", -skew, median.ID)
		}
	}
	nodes := c.nodes(func(n *Node) bool { return describe(n) != "" })
	if len(nodes) == 0 {
		return nil
	}
	return &Problem{
		Summary: "The clock is skewed on " + c.list(nodes),
		Cause:   join(c.groupNodes(describe), "; "),
		Risk:    "Keys can expire early or late unless the clocks of a majority of the nodes agree.",
		Action:  "Synchronize the clocks with NTP.",
		Nodes:   nodes,
	}
}

// expiring returns the nodes whose certificates' remaining lifetime matches, and the first of their expiry times.
func (c *cluster) expiring(match func(left time.Duration) bool) (nodes []katakv.NodeID, first time.Time) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; !n.CertificateExpiry.IsZero() && match(n.CertificateExpiry.Sub(c.Now)) {
			nodes, first = append(nodes, n.ID), earliest(first, n.CertificateExpiry)
		}
	}
	return nodes, first
}

// certificateExpired reports the nodes whose TLS certificates have expired, or returns nil. The problem dates from the
// earliest expiry.
func certificateExpired(c *cluster) *Problem {
	nodes, first := c.expiring(func(left time.Duration) bool { return left <= 0 })
	if len(nodes) == 0 {
		return nil
	}
	return &Problem{
		Summary: "The TLS certificate has expired on " + c.list(nodes),
		Risk:    "New TLS connections fail. A node that restarts or reconnects cannot rejoin the cluster.",
		Action:  renewCertificate,
		Since:   first,
		Nodes:   nodes,
	}
}

// certificateExpiring reports the nodes whose TLS certificates expire within certificateNotice, or returns nil.
func certificateExpiring(c *cluster) *Problem {
	nodes, first := c.expiring(func(left time.Duration) bool { return left > 0 && left < certificateNotice })
	if len(nodes) == 0 {
		return nil
	}
	return &Problem{
		Summary: "The TLS certificate expires soon on " + c.list(nodes),
		Risk:    "New TLS connections will fail after " + first.UTC().Format(time.DateTime) + " UTC.",
		Action:  renewCertificate,
		Nodes:   nodes,
	}
}

// mixedVersions reports an unfinished rolling upgrade: nodes run different versions, or the feature level is below what
// some of them support. Otherwise it returns nil.
func mixedVersions(c *cluster) *Problem {
	p := &Problem{
		Summary: "The feature level is held back",
		Risk:    "Features and fixes of the newer version are not available on the whole cluster.",
		Action:  "Finish the rolling upgrade, or roll it back.",
	}
	var causes []string
	if versions := c.groupNodes(func(n *Node) string { return n.Version }); len(versions) > 1 {
		p.Summary, causes = "Nodes run different versions", []string{join(versions, "; ")}
	}
	if c.FeatureLevelNote != "" {
		causes = append(causes, "Feature level: "+c.FeatureLevelNote)
	}
	if p.Cause = join(causes, ". "); p.Cause == "" {
		return nil
	}
	return p
}
