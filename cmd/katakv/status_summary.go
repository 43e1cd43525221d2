package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/placement"
)

// describeState returns the cluster's state in a word: "not ready" if a shard accepts no writes, "degraded" if there
// are other problems, and otherwise "ready".
func describeState(view *adminapi.ClusterView) string {
	switch {
	case !view.Ready:
		return "not ready"
	case len(view.Problems) > 0:
		return "degraded"
	default:
		return "ready"
	}
}

// describeProblems returns the first line of the status, and the list of problems.
func describeProblems(view *adminapi.ClusterView, now time.Time) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Cluster %s, epoch %d, replication factor %d, feature level %d: %s",
		view.Cluster, view.Epoch, view.Settings.Replicas, view.FeatureLevel, describeState(view))
	if len(view.Problems) == 0 {
		return b.String() + "\nNo problems detected.\n"
	}
	fmt.Fprintf(&b, ", %s\n\n", english.Count(len(view.Problems), "problem"))
	for i := range view.Problems {
		p := &view.Problems[i]
		fmt.Fprintf(&b, "%s: %s%s\n", strings.ToUpper(string(p.Severity)), p.Summary, describeSince(p, now))
		if p.Cause != "" {
			fmt.Fprintf(&b, "  Cause:  %s\n", p.Cause)
		}
		fmt.Fprintf(&b, "  Risk:   %s\n  Action: %s\n", p.Risk, p.Action)
	}
	return b.String()
}

// describeSince returns the suffix that says when a problem began, or "" if that is unknown. With OrEarlier the time is
// only an upper bound, so no age is shown. The age is never negative, even if the node's clock is ahead of this
// machine's.
func describeSince(p *problems.Problem, now time.Time) string {
	switch since := p.Since.UTC().Format(time.DateTime); {
	case p.Since.IsZero():
		return ""
	case p.OrEarlier:
		return fmt.Sprintf(" (since %s UTC or earlier)", since)
	default:
		return fmt.Sprintf(" (since %s UTC, %v ago)", since, max(0, now.Sub(p.Since)).Truncate(time.Second))
	}
}

// describeOperation returns the lines of 'katakv status' about background work and optional features: replica moves,
// standby replication, index builds, the archive, size limits, Sentinel and leader placement. A feature that is not in
// use has no line.
func describeOperation(view *adminapi.ClusterView, now time.Time) string {
	var b strings.Builder
	b.WriteString(describeGrowth(view))
	b.WriteString(describeSync(view.Sync))
	if len(view.Kept) > 0 {
		fmt.Fprintf(&b, "Replaced data and files on %v, to delete when you no longer need them: %v\n",
			view.Self, view.Kept)
	}
	b.WriteString(describeMoves(view))
	b.WriteString(describeCatchUps(view))
	if view.Settings.Hold {
		b.WriteString("Replica moves are paused. To resume them: katakv set hold=false\n")
	}
	if view.Settings.Follow != "" {
		lag := "unknown"
		if !view.FollowedUntil.IsZero() {
			lag = max(0, now.Sub(view.FollowedUntil)).Round(100 * time.Millisecond).String()
		}
		fmt.Fprintf(&b, "Standby of %s, replication lag: %s\n", view.Settings.Follow, lag)
	}
	for i := range view.Nodes {
		if n := &view.Nodes[i]; n.IndexBuilds > 0 && !n.Silent {
			fmt.Fprintf(&b, "Search indexes on %v: building %d, %d%% done\n",
				n.Label(), n.IndexBuilds, n.IndexedPercent)
		}
	}
	b.WriteString(describeArchive(view, now))
	for database, limit := range view.Settings.Limits {
		// Skip a database's own limit if the limit shared by all databases overrides it.
		if limit.MaxBytes == 0 || int(view.Settings.Limits.Governing(uint8(database))) != database {
			continue
		}
		name := fmt.Sprint("Database ", database)
		switch database {
		case slot.Single:
			name = "Database 0 of the plain port"
		case placement.AllDatabases:
			name = "All databases"
		}
		fmt.Fprintf(&b, "%s: limit %s, policy %v\n", name, bytesize.Format(limit.MaxBytes), limit.Eviction)
	}
	if view.SentinelMaster != 0 {
		fmt.Fprintf(&b, "Sentinel master: %v\n", view.SentinelMaster)
	}
	if view.PreferredNode != 0 {
		fmt.Fprintf(&b, "Leaders are concentrated on %v, because most requests arrive at its plain port. "+
			"To spread them: katakv set leader-placement=even\n", view.PreferredNode)
	}
	return b.String()
}

// describeSync returns the status line about disk syncs, or "" if the node has the default and a fast disk.
func describeSync(s adminapi.SyncView) string {
	switch {
	case s.Overruled != "":
		return fmt.Sprintf("Disk sync: always. The setting everysec does not apply, because %s.\n", s.Overruled)
	case s.SlowSync > 0:
		return fmt.Sprintf("Disk sync: always. Each write waits about %v for it. If a power failure may lose about a "+
			"second of writes, restart the node with KATAKV_SYNC=everysec.\n", s.SlowSync)
	case s.Mode == string(node.SyncEverySecond):
		return "Disk sync: everysec. A power failure can lose about a second of writes.\n"
	}
	return ""
}

// describeGrowth returns a warning for a cluster that was created with one node and has gained another, but still has
// fewer than its target replication factor, PendingReplicas. Replication starts only with that many nodes, so the user
// may wrongly believe that the data is redundant. During 'katakv shrink' it says so instead. Otherwise it returns "".
func describeGrowth(view *adminapi.ClusterView) string {
	if view.PendingReplicas == 0 || len(view.Nodes) == 1 {
		return ""
	}
	var holders []string
	for i := range view.Nodes {
		if view.Nodes[i].Replicas > 0 {
			holders = append(holders, view.Nodes[i].Label())
		}
	}
	staying := slices.DeleteFunc(slices.Clone(view.Nodes),
		func(n adminapi.NodeRow) bool { return n.State != placement.NodeActive.String() })
	draining := func(n adminapi.NodeRow) bool { return n.State == placement.NodeDraining.String() }
	if len(staying) == 1 && slices.ContainsFunc(view.Nodes, draining) {
		return fmt.Sprintf("The cluster is returning to one node. To finish, run 'katakv shrink' on %v.\n",
			staying[0].Label())
	}
	text := fmt.Sprintf("Replication starts when %d nodes are running. Until then, ", view.PendingReplicas)
	if len(holders) == 1 {
		return text + fmt.Sprintf("%v has the only copy of the data.\n", holders[0])
	}
	return text + fmt.Sprintf("losing any of %s loses data.\n", problems.List(holders))
}

// describeArchive returns the status line of the point-in-time recovery archive, or "" if there is none: its lag and
// its last verification. If the view has no measured lag, the line shows the bound that the archive's setting implies.
func describeArchive(view *adminapi.ClusterView, now time.Time) string {
	location, err := archive.ParseLocation(view.Settings.Archive)
	if err != nil { // there is no archive
		return ""
	}
	text := fmt.Sprintf("Archive lag: at most %v", location.Lag())
	if !view.ArchivedUntil.IsZero() {
		text = fmt.Sprintf("Archive lag: %v", max(0, now.Sub(view.ArchivedUntil)).Truncate(time.Second))
	}
	if !view.ArchiveVerified.IsZero() {
		text += fmt.Sprintf(", last verified %s UTC", view.ArchiveVerified.UTC().Format(time.DateTime))
	}
	return text + "\n"
}
