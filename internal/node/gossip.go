package node

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
)

// Own returns the fields of this node's gossip message that come from its components, such as the disk status, the
// archive lag and the replicas' sizes. [reactor.Reactor.Gossip] adds the rest and sends the message.
func (h host) Own() wire.Gossip {
	archivedUntil, archiveProblem := h.Archive.Gossip()
	disk, m := h.disk.status(), h.Topology().Map
	pressure := engine.Pressure(0)
	if m != nil && len(m.Nodes) > 1 {
		pressure = h.enginePressure()
	}
	return wire.Gossip{
		Peer: h.cfg.Advertised.Peer, Stopping: h.stopping.Load(), Measured: *h.survey.own.Load(),
		Reindexing: h.reindexing(), DiskReserve: disk.Reserve, Refusals: h.refusalGossip(),
		Version: h.cfg.Version, DiskNearlyFull: disk.NearlyFull, ArchivedUntil: archivedUntil,
		ArchiveProblem: archiveProblem, Clients: h.Steering.Gossip(), CertificateExpiry: h.certificateExpiry(),
		FullDatabases: h.fullDatabases.bits(), Epoch: h.Changes.Confirmed(m), Indexes: h.Search.Gossip(),
		HistoryBudget: disk.HistoryBudget, Pressure: pressure,
	}
}

// gossipOf returns what a node, which may be this one, last reported about itself. It is empty if there is no report.
func (n *Node) gossipOf(id katakv.NodeID) *wire.Gossip {
	if id == n.Topology().Self {
		return new(host{n}.Own())
	}
	return cmp.Or(n.reactor.LastGossip(id), &wire.Gossip{})
}

// VersionOf returns the program version of a node; empty if it has reported none.
func (n *Node) VersionOf(id katakv.NodeID) string { return n.gossipOf(id).Version }

// IndexBuildsOf returns how many search indexes a node is building, and their progress.
func (n *Node) IndexBuildsOf(id katakv.NodeID) (count, percent int) {
	reported := n.gossipOf(id).Indexes
	return int(reported.Building), int(reported.Percent)
}

// ClockOffsetOf returns how far a node's wall clock is ahead of this node's; zero if that is unknown.
func (n *Node) ClockOffsetOf(id katakv.NodeID) time.Duration { return n.reactor.ClockOffset(id) }

// ClockStepsOf returns two jumps of a node's wall clock: held is one that key expiry does not follow yet, and recent is
// the latest recent one.
func (n *Node) ClockStepsOf(id katakv.NodeID) (held, recent time.Duration) {
	steps := n.reactor.ClockSteps(id)
	return steps.Held, steps.Recent
}

// CertificateExpiryOf returns when a node's TLS certificate expires; zero if it has reported none.
func (n *Node) CertificateExpiryOf(id katakv.NodeID) time.Time {
	seconds := n.gossipOf(id).CertificateExpiry
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(int64(seconds), 0).UTC()
}

// certificateExpiry returns the value for this node's gossip.
func (n *Node) certificateExpiry() uint64 {
	if n.cfg.CertificateExpiry == nil {
		return 0
	}
	return uint64(n.cfg.CertificateExpiry().Unix())
}

// fullDuration is how long a database counts as full after it has rejected a write. It spans several metric scrapes.
const fullDuration = time.Minute

// fullDatabases has, by the number that clients use, the monotonic time until which a database counts as full.
type fullDatabases [slot.Single]atomic.Int64

// record marks the databases as full that have rejected one of the calls with OOM.
func (f *fullDatabases) record(calls []router.Call) {
	for i := range calls {
		if err := calls[i].Reply.Err; err != nil && err.Code == katakv.CodeFull {
			f[calls[i].Operation.DB%slot.Single].Store(int64(clock.Monotonic() + fullDuration))
		}
	}
}

// bits returns, for this node's gossip, one bit for each database that has recently rejected writes with OOM. f has the
// time until which each database counts as full.
func (f *fullDatabases) bits() (bits uint64) {
	for db := range f {
		if f[db].Load() > int64(clock.Monotonic()) {
			bits |= 1 << db
		}
	}
	return bits
}

// FullDatabasesOf returns the databases that have recently rejected writes of a node's clients with OOM.
func (n *Node) FullDatabasesOf(id katakv.NodeID) (databases []int) {
	bits := n.gossipOf(id).FullDatabases
	for db := range n.fullDatabases {
		if bits&(1<<db) != 0 {
			databases = append(databases, db)
		}
	}
	return databases
}
