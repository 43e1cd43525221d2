package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/space"
	"github.com/katakv/katakv/internal/testbed/sim"
)

// TestDeletionsStayWithinReserve: clients delete more than the fullest disk could log, and no compaction helps.
func TestDeletionsStayWithinReserve(t *testing.T) {
	const batches, keysPerBatch = 60, 20
	for nodes := 1; nodes <= 3; nodes++ {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := newCluster(t, sim.Options{Seed: 5, Nodes: nodes, Shards: 2})
			must(t, c.AwaitLeaders(5*time.Second))
			run := func(batch int, name string, args ...[]byte) (succeeded int, last *katakv.Error) {
				b, done := &router.Batch{Calls: make([]router.Call, keysPerBatch)}, false
				for i := range b.Calls {
					key := fmt.Append(nil, batch, ":", i, strings.Repeat("k", 500))
					b.Calls[i].Operation = command.New(name, append([][]byte{key}, args...)...)
				}
				c.Node(0).Execute(b, func() { done = true })
				must(t, c.RunUntil(10*time.Second, func() bool { return done }))
				for i := range b.Calls {
					if last = b.Calls[i].Reply.Err; last == nil {
						succeeded++
					}
				}
				return succeeded, last
			}
			for batch := range batches {
				if succeeded, err := run(batch, "set", []byte("v")); succeeded < keysPerBatch {
					t.Fatal(err)
				}
			}
			for i := range nodes {
				c.Node(i).FillDisk(true)
			}
			fullest := c.Node(nodes - 1)
			fullest.LeaveFree(space.Usage{FreeBytes: sim.DiskMarks.Stop() + 1<<20})
			must(t, c.Run(time.Second))
			if succeeded, err := run(0, "set", []byte("w")); succeeded > 0 || err.Code != katakv.CodeReadOnly {
				t.Fatalf("%d writes were accepted; the last error is %v", succeeded, err)
			}
			deleted, batch := 0, 0
			for end := c.Now() + 10*time.Second; c.Now() < end && batch < batches; batch++ {
				succeeded, _ := run(batch, "del")
				deleted += succeeded
			}
			must(t, c.Run(time.Second))
			if deleted < 5*keysPerBatch || fullest.FreeBytes() < sim.DiskMarks.Stop() {
				t.Errorf("%d keys were deleted, and %d bytes are free; the node stops below %d",
					deleted, fullest.FreeBytes(), sim.DiskMarks.Stop())
			}
			for i := range nodes {
				c.Node(i).FillDisk(false)
			}
			must(t, c.Run(2*time.Second))
			if succeeded, err := run(0, "set", []byte("w")); succeeded < keysPerBatch {
				t.Errorf("with room again: %v", err)
			}
		})
	}
}
