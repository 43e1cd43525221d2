package operation

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestSplitUnderLoad splits shards while clients write to all of them through the plain port and notice nothing.
func TestSplitUnderLoad(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Shards: 2})
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "split")
	ws.Start()
	defer ws.Halt()
	ws.WaitProgress(t, 10)
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for range 4 {
		shard, at := whereToSplit(t, c.Nodes[0], ws)
		harness.Change(t, c, "split", shard.String(), strconv.Itoa(int(at)))
		began := time.Now()
		harness.Do(t, conn, "SET", slot.Range{First: at, Last: at}.Key("new"), "v")
		t.Logf("%v was split at slot %d; the new shard took a write after %v", shard, at, time.Since(began))
		harness.Settled(t, c.Nodes[0])
		ws.WaitProgress(t, 5)
	}
	ws.Halt()
	ws.Check(t)
	if failed := ws.Failures(); failed > 0 {
		t.Errorf("%d writes failed", failed)
	}
	if got := len(harness.View(t, c.Nodes[1]).Shards); got != 7 {
		t.Errorf("%d shards, want the meta shard, two, and four new ones", got)
	}
}

// whereToSplit returns a shard in which several writers write, and the highest of their slots: there it is to be split.
func whereToSplit(t *testing.T, n *localcluster.Node, ws *harness.Writers) (katakv.ShardID, katakv.Slot) {
	t.Helper()
	for _, s := range harness.View(t, n).Shards {
		low, high := katakv.Slot(katakv.SlotCount), katakv.Slot(0)
		for _, w := range ws.All {
			if at := slot.Of([]byte(w.Key)); s.Slots != nil && s.Slots.Contains(at) {
				low, high = min(low, at), max(high, at)
			}
		}
		if low < high {
			return s.ID, high
		}
	}
	t.Fatal("every writer has a shard of its own")
	return 0, 0
}

// TestNodeDiesDuringSplit kills one node after the other just when a shard is split, and the new one belongs to another core.
// What was acknowledged is there.
func TestNodeDiesDuringSplit(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1, ServeArgs: []string{"--cores", "3"}})
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "killed")
	ws.Start()
	defer ws.Halt()
	ws.WaitProgress(t, 10)
	for i, n := range c.Nodes {
		harness.Change(t, c, "split", fmt.Sprintf("s%d", i+1))
		time.Sleep(time.Duration(i*15) * time.Millisecond) // real time: varies the phase of the split at the kill
		if err := n.Restart(); err != nil {                // with kill -9
			t.Fatal(err)
		}
		harness.Settled(t, c.Nodes[0])
		ws.WaitProgress(t, 5)
	}
	ws.Halt()
	harness.WaitReady(t, c)
	ws.Check(t)
}

// TestPlannedSplits fills one shard until it is too large, has the cluster say where to split it, and do that.
func TestPlannedSplits(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1})
	all := &harness.Bulk{Count: 40_000, ValueBytes: 1024, Prefix: "key:", Seed: require.Seed(t)} // more than is held in memory
	all.Write(t, c.Nodes...)
	if r := harness.RunKatakv(t, "plan", "splits", "--addr", c.Nodes[0].HTTP); r.Code != 0 || !strings.Contains(r.Stdout, "split nothing") {
		t.Errorf("by default: %+v", r)
	}
	harness.Change(t, c, "set", "split-bytes=4MiB")
	plan := filepath.Join(t.TempDir(), "plan.json")
	require.Eventually(t, movePatience, func() error { // sizes are measured now and then
		r := harness.RunKatakv(t, "plan", "splits", "--json", "--addr", c.Nodes[0].HTTP)
		if r.Code != 0 || strings.Contains(r.Stdout, "split nothing") {
			return fmt.Errorf("%+v", r)
		}
		return os.WriteFile(plan, []byte(r.Stdout), 0o600)
	})
	harness.Change(t, c, "apply", plan, "--wait")
	shards := harness.View(t, c.Nodes[1]).Shards
	if len(shards) != 3 {
		t.Fatalf("%d shards, want two and that of the map", len(shards))
	}
	if at := int(shards[2].Slots.First); at < katakv.SlotCount/3 || at > katakv.SlotCount*2/3 {
		t.Errorf("keys are spread evenly, and the shard was split at slot %d", at)
	}
	all.Read(t, c.Nodes...)
	harness.SameChecksums(t, c)
}
