package backups

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// countTimeout bounds the waits that only make a count of changes more exact.
const countTimeout = 500 * time.Millisecond

// RemoteChanges counts the log entries of the shards that have no replica on this node.
type RemoteChanges struct {
	indexes map[katakv.ShardID]katakv.Index
	count   atomic.Uint64
}

// Count returns the entries that [Service.PollChanges] has found. It may be called during a poll.
func (c *RemoteChanges) Count() uint64 { return c.count.Load() }

// PollChanges asks the leaders of those shards for their log indexes. A later call finds what this one misses. Calls
// for one counter must not overlap.
func (s *Service) PollChanges(ctx context.Context, c *RemoteChanges) {
	t := s.cfg.Host.Topology()
	local, remote := splitShards(t)
	for _, id := range local {
		delete(c.indexes, id)
	}
	if remote == nil {
		return
	}
	reads := make([]command.Operation, len(remote))
	for i, id := range remote {
		reads[i] = internode.HoldsKeys(0, t.Map.Shard(id).Slots.First) // any strong read returns the shard's index
	}
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	var calls []router.Call
	if s.abandonable(ctx, func() { calls = s.cfg.Host.Ask(ctx, reads...) }) != nil {
		return
	}
	if c.indexes == nil {
		c.indexes = map[katakv.ShardID]katakv.Index{}
	}
	for i := range calls {
		served := &calls[i].Served
		// A shard that is seen for the first time counts with its whole log, since any of that may be new.
		if known := c.indexes[served.Shard]; calls[i].Reply.Err == nil && served.Index > known {
			c.count.Add(uint64(served.Index - known))
			c.indexes[served.Shard] = served.Index
		}
	}
}

// AwaitApplied waits briefly until this node's followers have applied all writes that were acknowledged so far.
func (s *Service) AwaitApplied(ctx context.Context) {
	t := s.cfg.Host.Topology()
	local, _ := splitShards(t)
	if len(t.Map.Nodes) == 1 || local == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	_ = s.abandonable(ctx, func() {
		if view, err := s.viewOf(ctx, local); err == nil {
			_ = view.Close() // it was never read
		}
	})
}

// splitShards returns the data shards with and without a replica on this node.
func splitShards(t *router.Topology) (local, remote []katakv.ShardID) {
	for _, id := range t.Map.DataShards() {
		if slices.ContainsFunc(t.Map.Shard(id).Replicas, func(r placement.Replica) bool { return r.Node == t.Self }) {
			local = append(local, id)
		} else {
			remote = append(remote, id)
		}
	}
	return local, remote
}
