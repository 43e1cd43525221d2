package daemon

import (
	"context"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/metrics"
	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/backupsource"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/standbynode"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// redisBackend implements server.Backend, which the Redis ports use, with a node and its components.
type redisBackend struct {
	*node.Node
	*mapchange.Changer
	*channels.Broker
	*tracking.Reporter
}

// Info returns the node's sections of the INFO reply, converted to the types of the Redis server.
func (b redisBackend) Info() []monitoring.InfoSection {
	sections := b.Node.Info()
	out := make([]monitoring.InfoSection, len(sections))
	for i, s := range sections {
		out[i].Name = s.Name
		for _, f := range s.Fields {
			out[i].Fields = append(out[i].Fields, monitoring.InfoField{Name: f.Key, Value: f.Value})
		}
	}
	return out
}

// Peers returns this node's view of the other nodes, for the CLUSTER commands: whether each is connected or suspected
// to have failed, and the bytes queued for it.
func (b redisBackend) Peers() []clusterinfo.Peer {
	statuses := b.PeerStatuses()
	peers := make([]clusterinfo.Peer, len(statuses))
	for i, s := range statuses {
		peers[i] = clusterinfo.Peer(s)
	}
	return peers
}

// plainBackend is the backend of the plain port. It counts the operations that arrive there, so that shard leaders can
// move to the node that receives most requests.
type plainBackend struct{ redisBackend }

func (b plainBackend) Run(ctx context.Context, batch router.Batch) {
	b.Node.Run(ctx, batch)
	b.Steering.CountPlain(len(batch.Calls))
}

func (b plainBackend) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	b.Steering.CountPlain(len(batch.Calls))
	return b.Node.StartBatch(ctx, batch, done)
}

// backend implements admin.Backend, which the HTTP port uses, with a node and its components.
type backend struct {
	*node.Node
	*mapchange.Changer
	*backupsource.Service
	*standbynode.Standby
	config     *Config
	advertised placement.Addresses
	series     metrics.Source
	pauses     *dispatch.Pauses
}

// Run implements admin.Backend. The writes of a restore wait during CLIENT PAUSE, like those of other clients.
func (b *backend) Run(ctx context.Context, batch router.Batch) {
	if router.AnyWrites(batch.Calls) {
		_, err := b.pauses.Admit(ctx, nil, true)
		if err != nil {
			batch.Refuse(err)
			return
		}
		defer b.pauses.Finish(true)
	}
	b.Node.Run(ctx, batch)
}

// Readiness implements admin.Backend.
func (b *backend) Readiness() error { return b.Steering.Readiness() }

// ExpectedPeers implements admin.Backend.
func (b *backend) ExpectedPeers() []string {
	if !b.config.Listed() {
		return nil
	}
	return b.config.JoinPeers()
}

// SyncView implements admin.Backend.
func (b *backend) SyncView() adminapi.SyncView {
	s := b.SyncStatus()
	return adminapi.SyncView{Mode: string(s.Mode), Overruled: s.Overruled, SlowSync: s.SlowSync}
}

// Metrics implements admin.Backend.
func (b *backend) Metrics() []admin.Metric { return b.series.Metrics() }

// Traffic implements admin.Backend.
func (b *backend) Traffic() admin.Traffic { return b.series.Traffic() }

// Change implements admin.Backend. Before a drained node is removed, it waits until that node has disconnected its
// clients, whose commands would fail after the removal.
func (b *backend) Change(ctx context.Context, c placement.Change) error {
	if c.RemoveNode != nil {
		if err := b.Steering.AwaitHandOff(ctx, c.RemoveNode.ID); err != nil {
			return err
		}
	}
	return b.Changer.Change(ctx, c)
}

// ImportIndexes implements admin.Backend.
func (b *backend) ImportIndexes(ctx context.Context, all []definitions.Exported) *katakv.Error {
	return b.Search.Import(ctx, all)
}

// NodeInfo implements admin.Backend: it returns the node's identity, version, addresses and disk usage. It visits every
// file of the data directory. The state's size includes memtables, whose data is in no engine file yet.
func (b *backend) NodeInfo() adminapi.NodeInfo {
	t, m := b.Topology(), b.Node.Metrics()
	info := adminapi.NodeInfo{
		ID: t.Self, Boot: m.Boot, Version: b.config.Version, Zone: b.config.Zone, Addresses: b.advertised,
		Data: dataInfo(b.config.Data),
	}
	info.Data.StateBytes = m.Engine.DiskBytes + m.Engine.MemTableBytes
	if t.Map != nil {
		info.Cluster = t.Map.Cluster.String()
	}
	return info
}

// Checksums implements admin.Backend: it computes the checksum of each replica on this node, and converts the results
// to the admin API's format. Checksums of two replicas are comparable only at the same applied index.
func (b *backend) Checksums() ([]adminapi.Checksum, error) {
	sums, err := b.Node.Checksums()
	if err != nil {
		return nil, err
	}
	rows := make([]adminapi.Checksum, len(sums))
	for i, s := range sums {
		rows[i] = adminapi.Checksum{
			Shard: s.Shard, Replica: s.Replica, Applied: s.Applied,
			Checksum: fmt.Sprintf("%016x", s.Sum), Bytes: s.Bytes,
		}
	}
	return rows, nil
}
