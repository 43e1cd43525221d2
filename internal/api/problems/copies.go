package problems

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/english"
)

// maxStandbyLag is far above the usual second or two, so that an election in either cluster is not reported.
const maxStandbyLag = 30 * time.Second

// copyStalled reports the snapshots that do not advance or keep starting again, or returns nil.
func copyStalled(c *cluster) *Problem {
	shards := c.shards(func(s *Shard) bool { return s.StalledCopyTo != 0 })
	if len(shards) == 0 {
		return nil
	}
	targets := c.nodes(func(n *Node) bool {
		return slices.ContainsFunc(c.Shards, func(s Shard) bool { return s.StalledCopyTo == n.ID })
	})
	summary := english.Plural(len(shards),
		"The copy of %s to %s makes no progress", "The copies of %s to %s make no progress")
	return &Problem{
		Summary: fmt.Sprintf(summary, List(shards), c.list(targets)),
		Cause:   "The connection keeps breaking, or the receiving node hangs, restarts or cannot store the data.",
		Risk:    "Repairs and moves of these shards do not finish.",
		Action:  "Check the network between the nodes, and the log of " + c.list(targets) + ".",
		Nodes:   targets,
		Shards:  shards,
	}
}

// archiveLag reports the nodes that have fallen behind in writing their shards' changes to the archive, or returns nil.
// The problem dates from the earliest time after which changes are missing.
func archiveLag(c *cluster) *Problem {
	nodes := c.nodes(func(n *Node) bool { return !n.ArchivedUntil.IsZero() })
	if len(nodes) == 0 || c.Settings.Archive == "" {
		return nil
	}
	p := &Problem{
		Summary: "The archive is not up to date",
		Cause:   join(c.groupNodes(func(n *Node) string { return n.ArchiveError }), "; "),
		Risk:    "If the cluster is lost, writes since then cannot be restored.",
		Action:  "Check that every node can write to the archive. Archiving resumes automatically.",
		Nodes:   nodes,
	}
	for i := range c.Nodes {
		p.Since = earliest(p.Since, c.Nodes[i].ArchivedUntil)
	}
	return p
}

// standbyLag reports that this standby cluster lacks writes of its primary: replication has failed, the initial copy is
// still running, or the lag exceeds maxStandbyLag. Otherwise it returns nil.
func standbyLag(c *cluster) *Problem {
	if c.Settings.Follow == "" {
		return nil
	}
	p := &Problem{
		Cause:  c.Standby.Error,
		Risk:   "If the primary cluster is lost, writes since then are lost.",
		Action: "Check the primary cluster and the connection to it.",
		Since:  c.Standby.ReplicatedUntil,
	}
	copying := p.Since.IsZero()
	if copying {
		p.Risk = "Keys are missing. If the primary cluster is lost, this standby cannot replace it."
	}
	switch {
	case p.Cause != "":
		p.Summary = "Standby replication is interrupted"
	case copying:
		p.Summary, p.Action = "The standby's base copy is incomplete", "Wait for the copy to finish."
	case c.Now.Sub(p.Since) > maxStandbyLag:
		p.Summary = fmt.Sprintf("The standby is more than %v behind the primary cluster", maxStandbyLag)
	default:
		return nil
	}
	return p
}

// standbyPartial reports data of the primary cluster that this standby does not replicate, or returns nil.
func standbyPartial(c *cluster) *Problem {
	if c.Settings.Follow == "" || c.Standby.Excluded == "" {
		return nil
	}
	return &Problem{
		Summary: "Some data is not replicated to this standby",
		Cause:   c.Standby.Excluded,
		Risk:    "If the primary cluster is lost, that data is missing after promotion.",
		Action:  "Check the replication user's permissions, and for user names that exist in both clusters.",
	}
}
