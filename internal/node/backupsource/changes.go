package backupsource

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

// RemoteChanges counts the log entries that may have changed data, in the shards that have no replica on this node.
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
		reads[i] = internode.LastChange(t.Map.Shard(id).Slots.First)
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
		if calls[i].Reply.Err == nil {
			c.record(&calls[i])
		}
	}
}

// record counts the entries between the last poll of a shard and its last change.
func (c *RemoteChanges) record(call *router.Call) {
	changed, applied := call.Served.Index, call.Served.Index
	if indexes := call.Reply.Array; len(indexes) == 2 {
		changed, applied = katakv.Index(indexes[0].Int), katakv.Index(indexes[1].Int)
	}
	// A shard that is seen for the first time counts with its whole log, since any of that may be new.
	known := c.indexes[call.Served.Shard]
	if changed > known {
		c.count.Add(uint64(changed - known))
	}
	c.indexes[call.Served.Shard] = max(known, applied)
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
