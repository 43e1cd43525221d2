package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/disk"
)

// redisBackend implements server.Backend, which the Redis ports use, with a node.
type redisBackend struct{ node *node.Node }

func (b redisBackend) Execute(ctx context.Context, mode router.Mode, calls []router.Call) {
	b.node.Execute(ctx, mode, calls)
}

func (b redisBackend) Run(ctx context.Context, batch router.Batch) { b.node.Run(ctx, batch) }

func (b redisBackend) TryRead(batch router.Batch) bool { return b.node.TryRead(batch) }

func (b redisBackend) Change(ctx context.Context, c placement.Change) error {
	return b.node.Change(ctx, c)
}

func (b redisBackend) AwaitEpoch(ctx context.Context, epoch katakv.Epoch) error {
	return b.node.AwaitEpoch(ctx, epoch)
}

func (b redisBackend) Topology() *router.Topology { return b.node.Topology() }

func (b redisBackend) Channels() *channels.Hub { return b.node.Channels() }

func (b redisBackend) Publish(kind channels.Kind, channel, data []byte) int {
	return b.node.Publish(kind, channel, data)
}

func (b redisBackend) Subscriptions(ctx context.Context,
	kind channels.Kind, pattern []byte, names [][]byte,
) map[string]int {
	return b.node.Subscriptions(ctx, kind, pattern, names)
}

func (b redisBackend) Tracking() *tracking.Table { return b.node.Tracking() }

func (b redisBackend) StartTracking(ctx context.Context) { b.node.StartTracking(ctx) }

func (b redisBackend) Info() []server.InfoSection {
	sections := b.node.Info()
	out := make([]server.InfoSection, len(sections))
	for i, s := range sections {
		out[i].Name = s.Name
		for _, f := range s.Fields {
			out[i].Fields = append(out[i].Fields, server.InfoField{Name: f.Key, Value: f.Value})
		}
	}
	return out
}

func (b redisBackend) Health() machine.Health { return b.node.Health() }

// Conflicts implements [server.Backend].
func (b redisBackend) Conflicts() []coordinator.Conflict { return b.node.Conflicts() }

func (b redisBackend) Peers() []server.Peer {
	statuses := b.node.PeerStatuses()
	peers := make([]server.Peer, len(statuses))
	for i, s := range statuses {
		peers[i] = server.Peer(s)
	}
	return peers
}

// plainBackend is the backend of the plain port. It counts operations, so that leaders can follow them.
type plainBackend struct{ redisBackend }

func (b plainBackend) Execute(ctx context.Context, mode router.Mode, calls []router.Call) {
	b.Run(ctx, router.Batch{Mode: mode, Calls: calls})
}

func (b plainBackend) Run(ctx context.Context, batch router.Batch) {
	b.node.Run(ctx, batch)
	b.node.CountPlain(len(batch.Calls))
}

func (b plainBackend) TryRead(batch router.Batch) bool {
	answered := b.node.TryRead(batch)
	if answered {
		b.node.CountPlain(len(batch.Calls))
	}
	return answered
}

// backend implements admin.Backend, which the HTTP port uses, with a node.
type backend struct {
	*node.Node
	config     *config.Config
	advertised placement.Addresses
	output     *nodeOutput
	// redis has the Redis ports by name: cluster and plain.
	redis map[string]*server.Server
}

// NodeInfo implements admin.Backend.
func (b *backend) NodeInfo() adminapi.NodeInfo {
	t, m := b.Topology(), b.Node.Metrics()
	info := adminapi.NodeInfo{
		ID: t.Self, Boot: m.Boot, Version: versionString(), Zone: b.config.Zone, Addresses: b.advertised,
		Data: dataInfo(b.config.Data),
	}
	info.Data.StateBytes = m.Engine.DiskBytes + m.Engine.MemTableBytes
	if t.Map != nil {
		info.Cluster = t.Map.Cluster.String()
	}
	return info
}

// residentBytes returns the resident memory of this process, or zero if /proc cannot be read.
func residentBytes() int64 {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	var all, resident int64
	_, _ = fmt.Sscan(string(text), &all, &resident) // resident stays zero if this fails
	return resident * int64(os.Getpagesize())
}

// dataInfo measures a data directory. Files that cannot be read are not counted.
func dataInfo(dir string) adminapi.DataInfo {
	info := adminapi.DataInfo{Path: dir}
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil //nolint:nilerr // files are created and removed meanwhile
		}
		if i, err := entry.Info(); err == nil {
			info.Bytes += i.Size()
		}
		return nil
	})
	info.FreeBytes, info.TotalBytes, _ = disk.Space(dir)
	return info
}

// Checksums implements admin.Backend.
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
