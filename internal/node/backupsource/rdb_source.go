package backupsource

import (
	"context"
	"io"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// SnapshotSource returns the source for a [backup.ExportRDB] in this process. Unless insist is set, it gives up before
// the attempts that can make writes fail.
func (s *Service) SnapshotSource(insist bool) backup.SnapshotSource {
	if insist {
		return rdbSource{service: s, attempts: consistentcut.SnapshotAttempts}
	}
	return rdbSource{service: s, attempts: consistentcut.DrainedCutAttempts}
}

// rdbSource is the part of a [backup.SnapshotSource] that an RDB export uses. Its addresses are the names of nodes.
type rdbSource struct {
	backup.Source
	service  *Service
	attempts int
}

// Look implements [backup.Source].
func (s rdbSource) Look(context.Context) (*backup.Cluster, error) {
	m := s.service.cfg.Host.Topology().Map
	if m == nil {
		return nil, &backup.FinalError{Err: router.ErrNoCluster}
	}
	return &backup.Cluster{FeatureLevel: m.FeatureLevel, Settings: m.Settings}, nil
}

// TakeSnapshot implements [backup.SnapshotSource].
func (s rdbSource) TakeSnapshot(ctx context.Context) (*backup.Snapshot, error) {
	var id internode.SnapshotID
	var pinned []consistentcut.Pinned
	var err error
	take := func() { id, pinned, err = s.service.takeCut(ctx, s.attempts, consistentcut.TakeSnapshot) }
	if err := s.service.abandonable(ctx, take); err != nil {
		return nil, err
	}
	snapshot := &backup.Snapshot{ID: id}
	for _, p := range pinned {
		address := p.Node.String()
		snapshot.Shards = append(snapshot.Shards, backup.PinnedShard{Shard: p.Shard, Index: p.Index, Address: address})
	}
	return snapshot, err
}

// OpenSnapshot implements [backup.SnapshotSource].
func (s rdbSource) OpenSnapshot(
	ctx context.Context, address string, id internode.SnapshotID, shards []katakv.ShardID, _ int,
) (io.ReadCloser, error) {
	number, err := strconv.ParseUint(strings.TrimPrefix(address, "n"), 10, 64)
	if err != nil {
		return nil, err
	}
	if node := katakv.NodeID(number); node != s.service.cfg.Host.Topology().Self {
		return &relayReader{ctx: ctx, service: s.service, node: node, id: id, shards: shards}, nil
	}
	return s.service.pipe(ctx, backup.SnapshotRequest{ID: id, Shards: shards, BytesPerSecond: unlimited}), nil
}

// pipe returns what [Service.SendSnapshot] writes. An error of the sender reaches the reader as a read error.
func (s *Service) pipe(ctx context.Context, request backup.SnapshotRequest) *io.PipeReader {
	in, out := io.Pipe()
	go func() { out.CloseWithError(s.SendSnapshot(ctx, request, out)) }()
	return in
}

// HasKeys reports whether a cluster of one node has any key, function or search index. It first waits until the node
// has applied all acknowledged writes.
func (s *Service) HasKeys(ctx context.Context) (found bool, err error) {
	m := s.cfg.Host.Topology().Map
	if m == nil {
		return false, router.ErrNoCluster
	}
	var shards []katakv.ShardID
	for i := range m.Shards {
		if m.Shards[i].Slots != nil {
			shards = append(shards, m.Shards[i].ID)
		}
	}
	view, err := s.viewOf(ctx, shards)
	if err != nil {
		return false, err
	}
	defer func() { _ = view.Close() }() // it was only read
	for _, span := range layout.RecordSpans(slot.Range{Last: katakv.SlotCount - 1}) {
		err := view.Scan(span, func(key, _ []byte) bool {
			found = !layout.IsScriptKey(key)
			return !found
		})
		if err != nil || found {
			return found, err
		}
	}
	return false, nil
}
