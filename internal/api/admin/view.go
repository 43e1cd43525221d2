package admin

import (
	"errors"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
)

// missingPeers returns the listed nodes that a cluster waits for before it replicates its data.
func missingPeers(m *placement.Map, listed []string) (missing []string) {
	if len(m.Nodes) >= m.Growth.Replicas {
		return nil
	}
	for _, peer := range listed {
		if !slices.ContainsFunc(m.Nodes, func(n placement.Node) bool { return n.Addresses.Peer == peer }) {
			missing = append(missing, peer)
		}
	}
	return missing
}

// newView builds the cluster's status for the admin API, with one row for each node and shard. It combines the cluster
// map with what this node knows of health, load, clocks and the archive. The caller adds problems and planned moves.
func newView(backend Backend, t *router.Topology, survey *usage.Survey) adminapi.ClusterView {
	m, health := t.Map, backend.Health()
	problem := viewProblem(t, health.Problem())
	view := adminapi.ClusterView{
		Cluster: m.Cluster.String(), Epoch: m.Epoch, Self: t.Self, Ready: problem == nil, Settings: m.Settings,
		FeatureLevel: m.FeatureLevel, FeatureLevelNote: levelNote(m), PreferredNode: m.Preferred(),
		PendingReplicas: m.Growth.Replicas, ArchiveVerified: survey.Verified, Sync: backend.SyncView(),
		MissingPeers:  missingPeers(m, backend.ExpectedPeers()),
		FollowedUntil: survey.FollowedUntil, FollowProblem: survey.FollowProblem, FollowLeftOut: survey.FollowLeftOut,
		Nodes: make([]adminapi.NodeRow, len(m.Nodes)), Shards: make([]adminapi.ShardRow, len(m.Shards)),
	}
	if problem != nil {
		view.Problem = problem.Error()
	}
	if health.SentinelUsed {
		view.SentinelMaster = m.Master().ID
	}
	place := make(map[katakv.NodeID]*adminapi.NodeRow, len(m.Nodes))
	for i, n := range m.Nodes {
		view.Nodes[i] = adminapi.NodeRow{
			ID: n.ID, Zone: n.Zone, State: n.State.String(), Weight: n.Weight, Addresses: n.Addresses,
			Silent: slices.Contains(health.Suspects, n.ID), Version: backend.VersionOf(n.ID),
			FeatureLevel: n.FeatureLevel, CertificateExpiry: backend.CertificateExpiryOf(n.ID),
			FullDatabases:      backend.FullDatabasesOf(n.ID),
			Refusals:           backend.RefusalsOf(n.ID),
			ClockOffsetSeconds: wholeSeconds(backend.ClockOffsetOf(n.ID)),
			DiskNearlyFull:     slices.Contains(survey.NearlyFull, n.ID),
			Usage:              usageOf(survey, n.ID),
		}
		view.Nodes[i].IndexBuilds, view.Nodes[i].IndexedPercent = backend.IndexBuildsOf(n.ID)
		held, recent := backend.ClockStepsOf(n.ID)
		view.Nodes[i].ClockHeldSeconds, view.Nodes[i].ClockStepSeconds = wholeSeconds(held), wholeSeconds(recent)
		place[n.ID] = &view.Nodes[i]
	}
	for _, u := range survey.Unarchived {
		if n := place[u.Node]; n != nil {
			n.ArchivedUntil, n.ArchiveProblem = u.Since, u.Problem
		}
		// The cluster's archive is complete only as far as that of the node that lags most.
		if view.ArchivedUntil.IsZero() || u.Since.Before(view.ArchivedUntil) {
			view.ArchivedUntil = u.Since
		}
	}
	down := make(map[katakv.ShardID]bool, len(health.Down))
	for _, id := range health.Down {
		down[id] = true
	}
	lockedSince := make(map[katakv.ShardID]time.Time, len(health.Locked))
	for _, l := range health.Locked {
		lockedSince[l.Shard] = time.UnixMilli(int64(l.Since)).UTC()
	}
	for i, s := range m.Shards {
		view.Shards[i] = adminapi.ShardRow{
			ID: s.ID, Slots: s.Slots, Leader: t.Leaders[i], PreferredLeader: m.LeaderOf(&s), Replicas: s.Replicas,
			Move: s.MoveStage(), Splitting: s.Splitting, Undecided: s.Undecided, PinnedLeader: s.Pinned,
			Down: down[s.ID], LockedSince: lockedSince[s.ID],
		}
		if u, ok := survey.Shards[s.ID]; ok {
			u.ReadsPerSecond, u.WritesPerSecond = round(u.ReadsPerSecond), round(u.WritesPerSecond)
			view.Shards[i].Usage = &u
		}
		if c, ok := survey.Copies[s.ID]; ok {
			view.Shards[i].Copy = progressOf(&c)
		}
		if s.Move != nil || s.Splitting {
			view.Moving++
		}
		if n := place[t.Leaders[i]]; n != nil {
			n.Leads++
		}
		for _, r := range s.Replicas {
			if n := place[r.Node]; n != nil {
				n.Replicas++
			}
		}
	}
	addNodeHealth(place, &health)
	return view
}

// usageOf returns the disk and the load of a node, or nil if it has not reported them.
func usageOf(survey *usage.Survey, id katakv.NodeID) *placement.NodeUsage {
	u, reported := survey.Nodes[id]
	if !reported {
		return nil
	}
	u.ReadsPerSecond, u.WritesPerSecond = round(u.ReadsPerSecond), round(u.WritesPerSecond)
	return &u
}

func progressOf(c *wire.Copy) *adminapi.CopyProgress {
	return &adminapi.CopyProgress{
		SentBytes: c.Sent, LeftBytes: c.Left, BehindEntries: c.Behind,
		Node: c.Node, LogBytes: c.LogBytes, RemainingSeconds: c.Seconds, Stalled: c.Stalled,
	}
}

// addNodeHealth completes the nodes' rows of the cluster status, which place has by node id: whether a node's disk or
// network is slow, how many of its replicas lag, and how many have search indexes that are not ready. Reports about
// nodes without a row are ignored.
func addNodeHealth(place map[katakv.NodeID]*adminapi.NodeRow, health *reactor.Health) {
	for _, s := range health.Slow {
		if n := place[s.Node]; n != nil {
			n.SlowDisk, n.SlowNetwork = slownessOf(s.Disk), slownessOf(s.Network)
			n.UnreliableNetwork = unreliabilityOf(s.Reliability)
		}
	}
	for _, l := range health.Lagging {
		if n := place[l.Node]; n != nil {
			n.Lagging++
		}
	}
	for id, n := range place {
		n.Reindexing = health.Reindexing[id]
	}
}

func slownessOf(s wire.Speed) *problems.Slowness {
	if !s.Slow {
		return nil
	}
	return &problems.Slowness{LatencyMillis: s.Typical.Milliseconds()}
}

// unreliabilityOf returns the faults for which a node is avoided, or nil.
func unreliabilityOf(r wire.Reliability) *problems.Unreliability {
	if !r.Lossy && !r.Flapping {
		return nil
	}
	u := &problems.Unreliability{}
	if r.Lossy {
		u.LossPercent = r.LossPercent
	}
	if r.Flapping {
		u.Outages = r.Outages
	}
	return u
}

// newReplicaRows converts the Raft status of this node's replicas to the format of /v1/replicas and /v1/load.
func newReplicaRows(rows []core.Status) []adminapi.ReplicaRow {
	view := make([]adminapi.ReplicaRow, len(rows))
	for i, r := range rows {
		view[i] = adminapi.ReplicaRow{
			Shard: r.Shard, Replica: r.Replica, Term: r.Term, Leader: r.Leader, Leads: r.Leads, Applied: r.Applied,
		}
	}
	return view
}

func wholeSeconds(d time.Duration) int64 { return int64(d.Round(time.Second).Seconds()) }

// viewProblem returns why the cluster is not ready, or nil. An unfinished upgrade is the cause of unavailable shards.
func viewProblem(t *router.Topology, unavailable error) error {
	if t.Map.BelowMinLevel() {
		return errors.New(t.Map.MinLevelError(t.Self).Message)
	}
	return unavailable
}
