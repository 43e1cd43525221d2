package failures

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/test/harness"
)

// TestArchiveHoldsEveryWrite kills nodes that lead shards while clients write. The archive, in a directory, then has every
// write that was acknowledged.
func TestArchiveHoldsEveryWrite(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 4})
	dir := t.TempDir()
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "SET", "before the archive", "x")
	harness.Change(t, c, "set", "archive="+dir)

	acknowledged := map[string]bool{"before the archive": true}
	var mu sync.Mutex
	var writers sync.WaitGroup
	var written atomic.Int64
	stop := make(chan struct{})
	for w := range 4 {
		writers.Go(func() {
			mine := writeUntil(t, c.Nodes[w%len(c.Nodes)].Plain, fmt.Sprint("writer", w), &written, stop)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(acknowledged, mine)
		})
	}
	for _, n := range c.Nodes[1:] {
		awaitArchiveProgress(t, dir, &written)
		if err := errors.Join(n.Kill(), n.Start()); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c)
	}
	awaitArchiveProgress(t, dir, &written)
	close(stop)
	writers.Wait()
	if len(acknowledged) < 100 {
		t.Fatalf("only %d writes were acknowledged", len(acknowledged))
	}

	store, err := archive.OpenStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	a := archive.New(store, clusterID(t, store), nil)
	view := harness.View(t, c.Nodes[0])
	harness.Eventually(t, func() error {
		cut, _, err := a.CutAt(t.Context(), time.Now())
		if err != nil {
			return err
		}
		a, err := a.AlongCut(t.Context(), cut)
		if err != nil {
			return err
		}
		archived := make(map[string]bool)
		for i := range view.Shards {
			if view.Shards[i].Slots != nil {
				if err := readArchived(t.Context(), a, view.Shards[i].ID, archived); err != nil {
					return err
				}
			}
		}
		missing := 0
		for key := range acknowledged {
			if !archived[key] {
				missing++
			}
		}
		if missing > 0 {
			return fmt.Errorf("the archive lacks %d of %d acknowledged writes", missing, len(acknowledged))
		}
		return nil
	})
	t.Logf("%d writes were acknowledged", len(acknowledged))
}

// awaitArchiveProgress waits for a new restore point, and then for more writes, so that a fault finds both archived and
// unarchived ones.
func awaitArchiveProgress(t *testing.T, dir string, written *atomic.Int64) {
	t.Helper()
	harness.ArchivedAfter(t, dir, time.Now())
	harness.WaitForMore(t, 200, "writes", written)
}

// writeUntil writes new keys until stop is closed, and returns those that were acknowledged. written counts them.
func writeUntil(t *testing.T, addr, name string, written *atomic.Int64, stop <-chan struct{}) map[string]bool {
	acknowledged := make(map[string]bool)
	var conn *client.Conn
	for i := 0; ; i++ {
		select {
		case <-stop:
			return acknowledged
		default:
		}
		if conn == nil || conn.Err() != nil {
			var err error
			if conn, err = client.Dial(t.Context(), addr, client.Options{}); err != nil {
				conn = nil
				time.Sleep(10 * time.Millisecond) // real time: retry backoff
				continue
			}
			defer conn.Close()
		}
		key := fmt.Sprint(name, ":", i)
		if _, err := conn.Do(t.Context(), "SET", key, strings.Repeat("v", i%500)); err == nil {
			acknowledged[key] = true
			written.Add(1)
		}
	}
}

func clusterID(t *testing.T, store archive.Store) katakv.ClusterID {
	t.Helper()
	var found []katakv.ClusterID
	harness.Eventually(t, func() (err error) {
		if found, err = archive.Clusters(t.Context(), store); err == nil && len(found) != 1 {
			err = fmt.Errorf("the archive has clusters %v", found)
		}
		return err
	})
	return found[0]
}

// readArchived adds the keys of a shard as its newest copy and all later change objects have them.
func readArchived(ctx context.Context, a *archive.Archive, shard katakv.ShardID, keys map[string]bool) error {
	copies, err := a.Copies(ctx, shard)
	if err != nil || len(copies) == 0 {
		return fmt.Errorf("%v has copies %v: %w", shard, copies, err)
	}
	c, err := a.Copy(ctx, shard, copies[len(copies)-1])
	if err != nil {
		return err
	}
	_, next, err := a.Follow(ctx, shard, c.Index+1)
	if err != nil {
		return err
	}
	scratch := engine.NewMemory()
	r := kv.NewReplay(scratch)
	err = r.Install(shard, c.Slots, func(add func([]byte) error) error { return a.ReadCopy(ctx, c, add) })
	if err != nil {
		return err
	}
	err = a.Changes(ctx, shard, c.Index+1, next-1, func(index katakv.Index, payload []byte) error {
		_, err := r.Apply(shard, index, payload)
		return err
	})
	if err = errors.Join(err, r.Commit()); err != nil {
		return err
	}
	meta := r.Meta(shard)
	for export, more := logical.NewExport(scratch, meta), true; more && err == nil; {
		more, err = export.Next(func(record *logical.Exported) bool {
			keys[string(record.Key)] = true
			return true
		})
	}
	return err
}
