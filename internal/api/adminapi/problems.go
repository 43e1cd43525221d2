package adminapi

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/placement"
)

// FindProblems derives the problems from the other fields of the view.
func (v *ClusterView) FindProblems(now time.Time) []problems.Problem {
	facts := &problems.Facts{
		Now: now, Settings: v.Settings, FeatureLevelNote: v.FeatureLevelNote, MissingPeers: v.MissingPeers,
		Moves:   problems.Moves{Running: v.Moving, Waiting: v.Waiting, MissingBytes: v.MissingBytes},
		Standby: problems.Standby{ReplicatedUntil: v.FollowedUntil, Error: v.FollowProblem, Excluded: v.FollowLeftOut},
		Nodes:   make([]problems.Node, len(v.Nodes)), Shards: make([]problems.Shard, len(v.Shards)),
	}
	if v.FeatureLevel < katakv.MinFeatureLevel {
		facts.UpgradeAdvice = v.Problem
	}
	for i := range v.Nodes {
		n := &v.Nodes[i]
		facts.Nodes[i] = problems.Node{
			ID: n.ID, Unreachable: n.Silent, Version: n.Version, Label: n.Label(), Zone: n.Zone,
			Dead: n.State == placement.NodeDead.String(), Draining: n.State == placement.NodeDraining.String(),
			DiskNearlyFull: n.DiskNearlyFull, Replicas: n.Replicas, LaggingReplicas: n.Lagging,
			ClockOffset: time.Duration(n.ClockOffsetSeconds) * time.Second, CertificateExpiry: n.CertificateExpiry,
			ArchivedUntil: n.ArchivedUntil, ArchiveError: n.ArchiveProblem, FullDatabases: n.FullDatabases,
			ClockHeld: time.Duration(n.ClockHeldSeconds) * time.Second,
			ClockStep: time.Duration(n.ClockStepSeconds) * time.Second,
			SlowDisk:  n.SlowDisk, SlowNetwork: n.SlowNetwork, Refusals: n.Refusals,
			UnreliableNetwork: n.UnreliableNetwork,
		}
	}
	for i := range v.Shards {
		s := &v.Shards[i]
		facts.Shards[i] = problems.Shard{
			ID: s.ID, Replicas: s.Replicas, Unavailable: s.Down, Diverged: s.Undecided, LockedSince: s.LockedSince,
			IsCopying: s.Copy != nil && s.Copy.SentBytes > 0,
		}
		if s.Copy != nil && s.Copy.Stalled {
			facts.Shards[i].StalledCopyTo = s.Copy.Node
		}
	}
	return problems.Find(facts)
}
