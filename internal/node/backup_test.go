package node_test

import (
	"context"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// backedUp is a cluster as package backup sees it.
type backedUp struct{ *cluster }

func (c backedUp) Look(context.Context) (*backup.Cluster, error) {
	t := c.nodes[0].Topology()
	out := &backup.Cluster{ID: t.Map.Cluster.String(), Settings: t.Map.Settings, Leaders: make(map[string][]katakv.ShardID)}
	out.FeatureLevel = t.Map.FeatureLevel
	for i := range t.Map.Shards {
		if t.Map.Shards[i].Slots != nil {
			at := strconv.Itoa(int(t.Leaders[i]) - 1)
			out.Leaders[at] = append(out.Leaders[at], t.Map.Shards[i].ID)
		}
	}
	return out, nil
}

func (c backedUp) Open(ctx context.Context, address string, shards []katakv.ShardID) (io.ReadCloser, error) {
	return c.pipe(address, func(n *node.Node, w io.Writer) error { return n.Backups.Backup(ctx, shards, math.MaxInt, w) })
}

func (c backedUp) TakeSnapshot(ctx context.Context) (*backup.Snapshot, error) {
	id, pinned, err := c.nodes[0].Backups.TakeSnapshot(ctx)
	snapshot := &backup.Snapshot{ID: id}
	for _, p := range pinned {
		snapshot.Shards = append(snapshot.Shards, backup.PinnedShard{Shard: p.Shard, Index: p.Index, Address: strconv.Itoa(int(p.Node) - 1)})
	}
	return snapshot, err
}

func (c backedUp) OpenSnapshot(ctx context.Context, address string, id internode.SnapshotID, shards []katakv.ShardID, _ int) (io.ReadCloser, error) {
	request := backup.SnapshotRequest{ID: id, Shards: shards, BytesPerSecond: math.MaxInt}
	return c.pipe(address, func(n *node.Node, w io.Writer) error { return n.Backups.SendSnapshot(ctx, request, w) })
}

func (c backedUp) pipe(address string, send func(*node.Node, io.Writer) error) (io.ReadCloser, error) {
	i, err := strconv.Atoi(address)
	if err != nil || i < 0 {
		return nil, fmt.Errorf("no leader: %w", err)
	}
	out, in := io.Pipe()
	go func() { _ = in.CloseWithError(send(c.nodes[i], in)) }()
	return out, nil
}

func (backedUp) Extras(context.Context) (*backup.Extras, error) { return &backup.Extras{}, nil }

// kept collects what a backup holds, as if it was restored.
type kept struct {
	mu   sync.Mutex
	keys map[string]string
	t    *testing.T
}

func (k *kept) Look(context.Context) (*backup.Cluster, error) {
	return &backup.Cluster{
		ID: "kept", FeatureLevel: katakv.MaxFeatureLevel, Settings: placement.Settings{MaxValueBytes: 1 << 20},
		Addresses: []string{"here"},
	}, nil
}

func (k *kept) Count(context.Context) (map[uint8]int64, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return map[uint8]int64{0: int64(len(k.keys))}, nil
}

func (*kept) WriteExtras(context.Context, *backup.Extras) (backup.ExtrasWritten, error) {
	return backup.ExtrasWritten{}, nil
}

func (k *kept) Write(_ context.Context, _ string, frame backup.Frame, choice backup.Choice) (backup.Written, error) {
	operations, written, err := frame.Writes(choice, 0)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, op := range operations {
		if _, twice := k.keys[string(op.Args[1])]; twice {
			k.t.Errorf("%q is there twice", op.Args[1])
		}
		k.keys[string(op.Args[1])] = string(op.Args[2])
	}
	return written, err
}

// TestBackupUnderChanges backs up again and again while shards are split and moved and clients write. Each backup has every key once, what was
// acknowledged before it, of a cross-shard transaction everything or nothing, and no write without those before it.
func TestBackupUnderChanges(t *testing.T) {
	c := newCluster(t)
	if err := c.nodes[0].Backups.Backup(t.Context(), []katakv.ShardID{1}, math.MaxInt, io.Discard); err == nil || !strings.Contains(err.Error(), "LOADING") {
		t.Errorf("without a cluster: got %v", err)
	}
	c.bootstrapWith(2)
	for _, id := range []katakv.ShardID{katakv.MetaShard, 99} {
		if err := c.nodes[0].Backups.Backup(t.Context(), []katakv.ShardID{id}, math.MaxInt, io.Discard); err == nil || !strings.Contains(err.Error(), "no replica of") {
			t.Errorf("%v, which has no keys: got %v", id, err)
		}
	}
	c.write(0, "before", 500)
	ended := make(chan struct{})
	var round atomic.Int64 // that the whole chain has reached
	var group sync.WaitGroup
	const pairs, chain = 3, 20
	repeat := func(write func(n int64)) {
		group.Go(func() {
			for n := int64(1); ; n++ {
				write(n)
				select {
				case <-ended:
					return
				default:
				}
			}
		})
	}
	for at := range 3 { // the nodes compete for the same keys
		repeat(func(n int64) {
			value := fmt.Sprintf("%d at %d", n, at)
			c.writeAll(at, set(fmt.Sprintf("left%d", n%pairs), value), set(fmt.Sprintf("right%d", n%pairs), value))
		})
	}
	repeat(func(n int64) {
		for i := range chain {
			c.writeAll(0, set(fmt.Sprintf("chain%d", i), strconv.FormatInt(n, 10)))
		}
		round.Store(n)
	})
	group.Go(func() {
		defer close(ended)
		for _, s := range c.nodes[0].Topology().Map.Shards[1:4] {
			c.split(s.ID)
			c.move(s.ID)
		}
	})
	backups, again, shards := 0, 0, make(map[int]bool)
	for going := true; going; backups++ {
		select {
		case <-ended:
			going = false
		default:
		}
		least := round.Load()
		dir := filepath.Join(t.TempDir(), "backup")
		m, err := backup.Save(t.Context(), dir, backedUp{c}, backup.SaveOptions{OnRetry: func(error) { again++ }})
		if err != nil {
			t.Fatal(err)
		}
		shards[len(m.Files)] = true
		k := &kept{keys: make(map[string]string), t: t}
		if _, err := backup.Restore(t.Context(), dir, k, backup.RestoreOptions{Progress: filepath.Join(dir, "restore-kept.json")}); err != nil {
			t.Fatal(err)
		}
		for i := range 500 {
			if key := fmt.Sprintf("before%d", i); k.keys[key] != "value of "+key {
				t.Errorf("%s: got %q", key, k.keys[key])
			}
		}
		for i := range pairs {
			if a, b := k.keys[fmt.Sprintf("left%d", i)], k.keys[fmt.Sprintf("right%d", i)]; a != b {
				t.Errorf("pair %d: got %q and %q", i, a, b)
			}
		}
		links := make([]int64, chain)
		for i := range links {
			links[chain-1-i], _ = strconv.ParseInt(k.keys[fmt.Sprintf("chain%d", i)], 10, 64) // zero before the first round
		}
		if !slices.IsSorted(links) || links[chain-1] > links[0]+1 || links[0] < least {
			t.Errorf("the chain is %d from its end, and %d was acknowledged before", links, least)
		}
	}
	group.Wait()
	t.Logf("%d backups, begun anew %d times, with so many shards: %v", backups, again, shards)
	if !shards[9] || len(shards) < 2 {
		t.Errorf("the backups had so many shards: %v", shards)
	}
}

// writeAll executes one write, or several as a transaction, through a node until that is acknowledged.
func (c *cluster) writeAll(at int, writes ...command.Operation) {
	for {
		batch := router.Batch{Mode: router.Forward}
		for _, op := range writes {
			batch.Calls = append(batch.Calls, router.Call{Operation: op})
		}
		if len(writes) > 1 {
			batch.Atomic = &router.Atomic{}
		}
		c.nodes[at].Run(context.Background(), batch)
		if batch.Calls[0].Reply.Err == nil && (batch.Atomic == nil || batch.Atomic.Err == nil) {
			return
		}
	}
}
