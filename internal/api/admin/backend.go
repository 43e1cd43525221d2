package admin

import (
	"context"
	"io"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// Backend is the node as the HTTP port uses it. All methods may be called from any goroutine.
type Backend interface {
	// Health returns which shards and nodes do not answer, as far as this node knows.
	Health() reactor.Health

	// Readiness returns why the node is not ready, or nil.
	Readiness() error

	// ExpectedPeers returns the peer list of a node that replaces one Redis server, or nil.
	ExpectedPeers() []string

	// SyncView returns when the node syncs its writes.
	SyncView() adminapi.SyncView

	// Topology returns the node's present view of the cluster, never nil.
	Topology() *router.Topology

	// Survey returns the latest measurements of all nodes that this one has received.
	Survey() usage.Survey

	// Change changes the cluster map. Otherwise it returns a *katakv.Error.
	Change(ctx context.Context, c placement.Change) error

	// AwaitEpoch waits until every reachable node has the cluster map of an epoch. An error is a [*katakv.Error].
	AwaitEpoch(ctx context.Context, epoch katakv.Epoch) error

	// Replicas returns the status of each replica on this node; nil while the node waits for a cluster or stops.
	Replicas() []core.Status

	// NodeInfo describes the node.
	NodeInfo() adminapi.NodeInfo

	// VersionOf returns the program version that a node last reported; empty: it has reported none.
	VersionOf(id katakv.NodeID) string

	// ClockStepsOf returns the step of a node's wall clock that it does not follow yet, and its latest recent step.
	ClockStepsOf(id katakv.NodeID) (held, recent time.Duration)
	// ClockOffsetOf returns how far a node's clock is ahead of this node's, and CertificateExpiryOf when its TLS
	// certificate expires. Zero means unknown.
	ClockOffsetOf(id katakv.NodeID) time.Duration
	CertificateExpiryOf(id katakv.NodeID) time.Time
	// RefusalsOf describes the limits that a node's clients have recently run into.
	RefusalsOf(id katakv.NodeID) []string
	// FullDatabasesOf returns the databases that have recently rejected writes of a node's clients with OOM.
	FullDatabasesOf(id katakv.NodeID) []int
	// IndexBuildsOf returns how many search indexes a node is building, and their progress.
	IndexBuildsOf(id katakv.NodeID) (count, percent int)
	// ImportIndexes defines the search indexes of a backup, and replaces those of the same names.
	ImportIndexes(ctx context.Context, all []definitions.Exported) *katakv.Error

	// Checksums computes a checksum of every replica's state, all from one engine snapshot. It reads all data, which
	// may take long.
	Checksums() ([]adminapi.Checksum, error)

	// Audit starts comparing the replicas of a shard, and returns at which log index. AuditReport returns the result so
	// far. Their errors may be a *katakv.Error.
	Audit(shard katakv.ShardID) (katakv.Index, error)
	AuditReport(shard katakv.ShardID) (internode.AuditReport, error)

	// Backup writes a snapshot of the shards to w, at the given rate at most. If it fails before it has written
	// anything, the error may be a *katakv.Error.
	Backup(ctx context.Context, shards []katakv.ShardID, bytesPerSecond int, w io.Writer) error

	// TakeSnapshot makes the leaders of all shards pin one consistent snapshot. SendSnapshot is Backup for the shards
	// that this node has pinned. Their errors may be a *katakv.Error.
	TakeSnapshot(ctx context.Context) (internode.SnapshotID, []consistentcut.Pinned, error)
	SendSnapshot(ctx context.Context, request backup.SnapshotRequest, w io.Writer) error

	// SendChanges and SendCopy answer a standby cluster with encoded messages. SendCopy needs a replica of the shard on
	// this node.
	SendChanges(ctx context.Context, request *standby.Request, w io.Writer) error
	SendCopy(ctx context.Context, request *standby.Request, w io.Writer) error

	// Replicator returns what reads and changes the cluster's role in replication.
	Replicator() *link.Replicator

	// Run executes a batch of operations, and fills their replies.
	Run(ctx context.Context, batch router.Batch)

	// Traffic returns the latencies of clients' operations since the node started.
	Traffic() Traffic

	// Metrics returns the node's own metrics, with their full names, such as "katakv_log_syncs_total".
	Metrics() []Metric
}

// Metric is the current value of one Prometheus series.
type Metric struct {
	Name, Help string
	// Counter says that the value only grows while the process lives. Otherwise the metric is a gauge.
	Counter bool
	// Labels are alternating names and values. All metrics with one name must have the same label names.
	Labels []string
	Value  float64
	// Histogram makes the metric a histogram: Value is then ignored.
	Histogram *Histogram
}

// Traffic has the latencies in seconds of operations that clients sent to a node, whichever node executed them.
type Traffic struct{ Reads, Writes Histogram }

// Histogram is a distribution of values.
type Histogram struct {
	Count uint64
	Sum   float64
	// Buckets has, for each upper bound, how many values are not above it.
	Buckets map[float64]uint64
}
