package watching_test

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/watching"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// cluster is the shards of database 0, as a hub sees them. It needs a synctest bubble.
type cluster struct {
	hub      *watching.Hub
	memory   *account.Account
	topology *router.Topology
	table    *tracking.Table

	mu      sync.Mutex
	records map[string]keyrange.Record
	applied map[katakv.ShardID]katakv.Index
	// delay returns how long the answer to a read is under way. failure, unless nil, is that answer.
	delay   func() time.Duration
	failure *katakv.Error
	reads   int
}

func newCluster(t *testing.T, memoryBytes int) *cluster {
	t.Helper()
	node := placement.Node{FeatureLevel: katakv.MaxFeatureLevel}
	node.Addresses = placement.Addresses{Peer: "h:1", Cluster: "h:2", Plain: "h:3", HTTP: "h:4"}
	m, err := placement.Bootstrap(1, []placement.Node{node}, 3, placement.Settings{Replicas: 1})
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{
		memory: account.New(account.Limits{Total: memoryBytes}), table: tracking.New(1),
		topology: router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 }),
		records:  map[string]keyrange.Record{}, applied: map[katakv.ShardID]katakv.Index{},
		delay: func() time.Duration { return time.Millisecond },
	}
	c.hub = watching.NewHub(watching.Config{
		Topology: func() *router.Topology { return c.topology }, Ask: c.ask, Reports: c, Memory: c.memory,
		MemoryBytes: memoryBytes,
	})
	t.Cleanup(c.hub.Stop)
	return c
}

func (c *cluster) Tracking() *tracking.Table { return c.table }

func (c *cluster) StartTracking(context.Context) { c.heartbeat() }

// heartbeat reveals the reports that were lost.
func (c *cluster) heartbeat() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, shard := range c.topology.Map.DataShards() {
		c.table.Report(1, []wire.Written{{Shard: shard, Term: 1, After: c.applied[shard], Index: c.applied[shard]}}, 0)
	}
}

// write sets a key, or deletes it if value is nil. isReported says whether its report arrives.
func (c *cluster) write(key string, value []byte, isReported bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	shard, _ := c.topology.ShardAt(slot.Of([]byte(key)))
	c.applied[shard.ID]++
	index := c.applied[shard.ID]
	c.records[key] = keyrange.Record{Key: []byte(key), Revision: katakv.NewRevision(index, 0), Size: len(value), Value: value}
	if value == nil {
		delete(c.records, key)
	}
	if isReported {
		keys := append(binary.AppendUvarint(nil, uint64(len(key))), key...)
		c.table.Report(1, []wire.Written{{Shard: shard.ID, Term: 1, After: index - 1, Index: index, Keys: keys}}, 0)
	}
}

// change runs f under the cluster's lock.
func (c *cluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *cluster) ask(_ context.Context, operations ...command.Operation) []router.Call {
	calls := make([]router.Call, len(operations))
	c.mu.Lock()
	for i, op := range operations {
		calls[i].Reply = op.Spec.Exec(shardTx{cluster: c}, op.Args)
		if c.failure != nil {
			calls[i].Reply = command.ErrorReply(c.failure)
		}
	}
	c.reads += len(calls)
	delay := c.delay()
	c.mu.Unlock()
	<-time.After(delay)
	return calls
}

// shardTx answers scans, with all records in one page.
type shardTx struct {
	command.Tx
	cluster *cluster
}

type shard struct {
	internode.Shard
	cluster *cluster
}

func (tx shardTx) Internode() any { return shard{cluster: tx.cluster} }

func (s shard) Page(scan internode.Scan) internode.Page {
	keys := []string{string(scan.From)}
	if !scan.IsOneKey() {
		keys = slices.Sorted(maps.Keys(s.cluster.records))
	}
	page := internode.Page{Next: int(scan.Slots.Last) + 1}
	for _, key := range keys {
		r, exists := s.cluster.records[key]
		if r.Size >= scan.ValuesBelow {
			r.Value = nil
		}
		hasExpired := r.ExpireAt != 0 && r.ExpireAt < time.Now().UnixMilli()
		if exists && !hasExpired && scan.Contains(r.Key) && scan.Slots.Contains(slot.Of(r.Key)) {
			page.Packed, page.Count = r.Append(page.Packed), page.Count+1
		}
	}
	return page
}
