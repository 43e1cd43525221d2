package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/api/adminapi"
)

// nodeTable formats the node table of 'katakv status'. The STATE column adds the first that applies of unreachable,
// lagging and reindexing, and then any warnings about the node's disk or network.
func nodeTable(view *adminapi.ClusterView) string {
	rows := [][]string{{
		"NODE", "STATE", "ZONE", "REPLICAS", "LEADERS", "DATA", "FREE", "OPS/S",
		"PEER", "CLUSTER", "PLAIN", "HTTP", "VERSION",
	}}
	for i := range view.Nodes {
		n := &view.Nodes[i]
		state, a := n.State, n.Addresses
		switch {
		case n.Silent:
			state += ", UNREACHABLE"
		case n.Lagging > 0:
			state += fmt.Sprintf(", %d lagging", n.Lagging)
		case n.Reindexing > 0:
			state += fmt.Sprintf(", %d reindexing", n.Reindexing)
		}
		if n.SlowDisk != nil {
			state += ", SLOW DISK"
		}
		if n.SlowNetwork != nil {
			state += ", SLOW NETWORK"
		}
		if n.UnreliableNetwork != nil {
			state += ", UNRELIABLE NETWORK"
		}
		if n.DiskNearlyFull {
			state += ", DISK NEARLY FULL"
		}
		data, free, operations := usageCells(n.Usage)
		if n.Silent {
			data, free, operations = usageCells(nil)
		}
		rows = append(rows, []string{
			n.ID.String(), state, n.Zone, fmt.Sprint(n.Replicas), fmt.Sprint(n.Leads), data, free, operations,
			a.Peer, a.Cluster, a.Plain, a.HTTP, cmp.Or(n.Version, "-"),
		})
	}
	return strings.Join(aligned(rows, 0), "\n") + "\n"
}

// shardTable formats the shard table of 'katakv status'. The meta shard has no slots, and is labelled "(cluster map)".
// A shard without a usage measurement shows "-".
func shardTable(view *adminapi.ClusterView) string {
	rows := [][]string{{"SHARD", "SLOTS", "SIZE", "READS/S", "WRITES/S", "LEADER", "REPLICAS"}}
	for i := range view.Shards {
		s := &view.Shards[i]
		slots, size, reads, writes, leader := "(cluster map)", "-", "-", "-", s.Leader.String()
		if s.Slots != nil {
			slots = s.Slots.String()
		}
		if u := s.Usage; u != nil {
			size, reads, writes = sizeText(u.Bytes), rateText(u.ReadsPerSecond), rateText(u.WritesPerSecond)
		}
		if s.PinnedLeader != 0 {
			leader += fmt.Sprintf(" (pinned to %v)", s.PinnedLeader)
		}
		if s.Down {
			leader += ", UNAVAILABLE"
		}
		rows = append(rows, []string{s.ID.String(), slots, size, reads, writes, leader, describeReplicas(s)})
	}
	return strings.Join(aligned(rows, 0), "\n") + "\n"
}

// describeReplicas lists the nodes of a shard's replicas for 'katakv status', and marks replicas that are leaving,
// learners, or quarantined by an audit. Undecided means that an audit found no majority of equal checksums.
func describeReplicas(s *adminapi.ShardRow) string {
	replicas := make([]string, len(s.Replicas))
	for i, r := range s.Replicas {
		replicas[i] = r.Node.String()
		switch {
		case r.Leaving:
			replicas[i] += " (leaving)"
		case r.Learner:
			replicas[i] += " (learner)"
		case r.Quarantined:
			replicas[i] += " (QUARANTINED)"
		}
	}
	if s.Undecided {
		replicas = append(replicas, "NO MAJORITY AGREES")
	}
	return strings.Join(replicas, " ")
}
