package failures

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/lab/powercut"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

var faultsFor = flag.Duration("faults-for", 0, "how long TestRestoredMoments hurts the cluster; without it, each node is killed once")

// TestRestoredMoments kills nodes, and takes the power of their disks away if it runs for longer, while a client takes one step after
// another. At each moment of the archive, the steps up to some number must be there, and no others. Random moments are restored into
// another cluster, and compared with what a model had then.
func TestRestoredMoments(t *testing.T) {
	t.Parallel()
	seed := require.Seed(t)
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	options, disks, restores := localcluster.Options{Shards: 4}, []*powercut.Disk(nil), 2
	if *faultsFor > 0 {
		restores = 20
		require.Root(t)
		require.Available(t, powercut.Available())
		options.Dir = t.TempDir()
		for i := range localcluster.DefaultNodes {
			disks = append(disks, cuttableDisk(t, filepath.Join(options.Dir, fmt.Sprint("node-", i+1))))
		}
	}
	c := harness.Start(t, options)
	dir := t.TempDir()
	harness.Change(t, c, "set", "archive="+dir)
	stop, done := make(chan struct{}), make(chan []orderedStep, 1)
	var taken atomic.Int64
	go func() { done <- takeSteps(t.Context(), c, &taken, stop) }()
	for began, i := time.Now(), 0; i < len(c.Nodes) || time.Since(began) < *faultsFor; i++ {
		awaitArchiveProgress(t, dir, &taken)
		switch kind := rng.IntN(3); {
		case disks != nil && kind == 0:
			cutPower(t, c, disks)
			harness.StartAll(t, c)
		case disks != nil && kind == 1:
			harness.KillAll(t, c)
			harness.StartAll(t, c)
		default:
			n := c.Nodes[i%len(c.Nodes)]
			if err := errors.Join(n.Kill(), n.Start()); err != nil {
				t.Fatal(err)
			}
		}
		harness.WaitReady(t, c)
	}
	awaitArchiveProgress(t, dir, &taken)
	close(stop)
	steps := <-done

	store, err := archive.OpenStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	a := archive.New(store, clusterID(t, store), nil)
	var cuts []archive.Cut
	var numbers [][]int
	harness.Eventually(t, func() error { // changes may reach the archive after the moment, and copies after the first ones
		cuts = cuts[:0]
		err := a.CutsBefore(t.Context(), time.Now().Add(time.Hour), func(cut *archive.Cut, _ *archive.ClusterMetadata) bool {
			cuts = append(cuts, *cut)
			return true
		})
		if err == nil && len(cuts) < 3 {
			err = fmt.Errorf("there are only %d moments", len(cuts))
		}
		if err != nil {
			return err
		}
		slices.Reverse(cuts)
		numbers, err = numbersAt(t.Context(), a, cuts)
		return err
	})
	cuts = cuts[len(cuts)-len(numbers):] // those before the first copies cannot be restored
	for i, at := range numbers {
		n := slices.Max(at)
		for key := range at {
			if at[key] != lastStep(key, n) {
				t.Errorf("the moment %v has the steps %d, which were never the last ones together", cuts[i].Time, at)
				break
			}
		}
	}
	t.Logf("%d steps, %d moments", len(steps), len(numbers))

	target := harness.Start(t, localcluster.Options{Nodes: 1}).Nodes[0]
	for range restores {
		i := rng.IntN(len(cuts))
		at := cuts[i].Time
		r := harness.RunKatakv(t, "restore", dir, "--addr", target.HTTP, "--scratch", t.TempDir(), "--at", at.Format(time.RFC3339Nano))
		if r.Code != 0 {
			t.Fatalf("restore %v: %+v", at, r)
		}
		conn := harness.Dial(t, target.Plain)
		n := slices.Max(numbers[i])
		compareWithModel(t, conn, steps[:n])
		if n > 0 && steps[n-1].begun.After(at.Add(time.Millisecond)) || n < len(steps) && steps[n].acknowledged.Before(at) {
			t.Errorf("%v has the steps up to %d, which began at %v; the next one was acknowledged at %v", at, n,
				steps[max(n, 1)-1].begun, steps[min(n, len(steps)-1)].acknowledged)
		}
		harness.Do(t, conn, "FLUSHALL")
	}
}

// numbersAt returns the numbers of all keys at each cut for which the archive has a copy of every shard.
func numbersAt(ctx context.Context, a *archive.Archive, cuts []archive.Cut) ([][]int, error) {
	a, err := a.AlongCut(ctx, &cuts[len(cuts)-1])
	if err != nil {
		return nil, err
	}
	e := engine.NewMemory()
	replay, at := kv.NewReplay(e), make(map[katakv.ShardID]katakv.Index)
	for _, p := range cuts[0].Shards {
		copies, err := a.Copies(ctx, p.Shard)
		if err != nil || len(copies) == 0 {
			return nil, fmt.Errorf("%v has copies %v: %w", p.Shard, copies, err)
		}
		copied, err := a.Copy(ctx, p.Shard, copies[0])
		if err != nil {
			return nil, err
		}
		err = replay.Install(p.Shard, copied.Slots, func(add func([]byte) error) error { return a.ReadCopy(ctx, copied, add) })
		if err != nil {
			return nil, err
		}
		at[p.Shard] = copied.Index
	}
	var numbers [][]int
	for _, cut := range cuts {
		if slices.ContainsFunc(cut.Shards, func(p archive.Position) bool { return p.Index < at[p.Shard] }) {
			if len(numbers) > 0 {
				return nil, fmt.Errorf("the moment %v has fewer changes than the one before it", cut.Time)
			}
			continue
		}
		for _, p := range cut.Shards {
			err := a.Changes(ctx, p.Shard, at[p.Shard]+1, p.Index, func(index katakv.Index, payload []byte) error {
				_, err := replay.Apply(p.Shard, index, payload)
				return err
			})
			if err != nil {
				return nil, err
			}
			at[p.Shard] = p.Index
		}
		if err := replay.Commit(); err != nil {
			return nil, err
		}
		now, err := readNumbers(e, replay, cut.Shards)
		if err != nil {
			return nil, err
		}
		numbers = append(numbers, now)
	}
	if len(numbers) == 0 {
		return nil, errors.New("all copies are later than the moments")
	}
	return numbers, nil
}

func readNumbers(e engine.Engine, replay *kv.Replay, shards []archive.Position) ([]int, error) {
	numbers := make([]int, orderedKeys)
	for _, p := range shards {
		for export, more := logical.NewExport(e, replay.Meta(p.Shard)), true; more; {
			var err error
			more, err = export.Next(func(r *logical.Exported) bool {
				var key, number int
				if _, err := fmt.Sscanf(string(r.Key)+"="+string(r.Value), "{ordered %d}number=%d", &key, &number); err == nil {
					numbers[key] = number
				}
				return true
			})
			if err != nil {
				return nil, err
			}
		}
	}
	return numbers, nil
}
