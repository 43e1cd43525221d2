package problems

import (
	"time"

	"github.com/katakv/katakv"
)

// Kind identifies a class of problems. Alert rules and scripts depend on the values.
type Kind string

// SlowNode is the problem of a node whose disk or network is much slower than those of its peers.
const SlowNode Kind = "slow-node"

// Severity says how urgent a problem is.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // requests fail now, or may return wrong data
	Warning  Severity = "warning"  // a safeguard is missing, or few requests are affected
)

// Problem is a condition that needs an operator's attention.
type Problem struct {
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity"`
	// Summary says what is wrong, and Cause why, if that is known.
	Summary string `json:"summary"`
	Cause   string `json:"cause,omitempty"`
	// Risk says what one more failure, or waiting, would cause.
	Risk   string `json:"risk"`
	Action string `json:"action"`
	// Since is when the problem began. OrEarlier is set if it was already present when the observing node started.
	Since     time.Time `json:"since,omitzero"`
	OrEarlier bool      `json:"orEarlier,omitempty"`

	Nodes  []katakv.NodeID  `json:"nodes,omitempty"`
	Shards []katakv.ShardID `json:"shards,omitempty"`
}

// Rule detects one kind of problem.
type Rule struct {
	Kind     Kind
	Severity Severity
	// grace is how long the condition must last before a Tracker reports it.
	grace time.Duration
	find  func(*cluster) *Problem
}

// transient is the grace period of conditions that occur briefly in normal operation, such as after a restart.
const transient = 10 * time.Second

// Rules has all kinds of problems, most urgent first.
var Rules = []Rule{
	{"shards-unavailable", Critical, 0, shardsUnavailable},
	{"replicas-diverged", Critical, 0, replicasDiverged},
	{"certificate-expired", Critical, 0, certificateExpired},
	{"read-only", Critical, 0, readOnly},
	{"database-full", Critical, 0, databaseFull},
	{"node-down", Warning, 0, nodeDown},
	{"under-replicated", Warning, 0, underReplicated},
	{"critical-zone", Warning, transient, criticalZone},
	{"copy-stalled", Warning, 0, copyStalled},
	{"disk-nearly-full", Warning, 0, diskNearlyFull},
	{"moves-lack-space", Warning, transient, movesLackSpace},
	{SlowNode, Warning, 0, slowNode},
	{"stuck-locks", Warning, 0, stuckLocks},
	{"limit-refusals", Warning, 0, limitRefusals},
	{"archive-lag", Warning, 0, archiveLag},
	{"standby-lag", Warning, 0, standbyLag},
	{"standby-partial", Warning, 0, standbyPartial},
	{"replica-lag", Warning, transient, replicaLag},
	{"clock-skew", Warning, transient, clockSkew},
	{"clock-step", Warning, 0, clockStep},
	{"certificate-expiring", Warning, 0, certificateExpiring},
	{"mixed-versions", Warning, 0, mixedVersions},
}

// Find returns the cluster's problems in the order of [Rules], never nil. It sets Since only where the facts have it.
func Find(facts *Facts) []Problem {
	c, found := newCluster(facts), []Problem{}
	for _, rule := range Rules {
		if p := rule.find(c); p != nil {
			p.Kind, p.Severity, p.Cause = rule.Kind, rule.Severity, printable(p.Cause)
			found = append(found, *p)
		}
	}
	return found
}
