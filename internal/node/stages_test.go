package node_test

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

func callsOf(t *testing.T, lines ...string) []router.Call {
	calls := make([]router.Call, len(lines))
	for i, line := range lines {
		op, err := command.Parse(bytes.Fields([]byte(line)))
		if err != nil {
			t.Errorf("%s: %v", line, err)
		}
		calls[i].Operation = op
	}
	return calls
}

// TestReadsOfSeveralShards reads keys by MGET, in pipelines, while all nodes set them to one value by MSET.
func TestReadsOfSeveralShards(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	for i := range c.nodes {
		c.awaitReady(i)
	}
	var writers, readers sync.WaitGroup
	var ended atomic.Bool
	for i, n := range c.nodes {
		writers.Go(func() {
			for round := range 40 {
				batch := router.Batch{
					Atomic: &router.Atomic{}, Calls: callsOf(t, fmt.Sprintf("mset a %[1]d b %[1]d c %[1]d", 3*round+i)),
				}
				if n.Run(t.Context(), batch); batch.Atomic.Err != nil && batch.Atomic.Err.Code != katakv.CodeTryAgain {
					t.Errorf("MSET: %v", batch.Atomic.Err)
				}
			}
		})
		readers.Go(func() {
			own := fmt.Sprint("own", i)
			for last := false; !last; {
				last = ended.Load()
				calls := callsOf(t, "set "+own+" before", "mget a b c "+own, "mget c b a "+own, "set "+own+" after")
				n.Run(t.Context(), router.Batch{Calls: calls})
				for _, call := range calls[1:3] {
					got := call.Reply.Array
					if err := call.Reply.Err; err != nil && err.Code == katakv.CodeTryAgain && !last {
						continue // the writers may be faster for long
					}
					if len(got) != 4 || !bytes.Equal(got[0].Bulk, got[1].Bulk) || !bytes.Equal(got[0].Bulk, got[2].Bulk) ||
						string(got[3].Bulk) != "before" {
						t.Errorf("got %+v", call.Reply)
						return
					}
				}
			}
		})
	}
	writers.Wait()
	ended.Store(true)
	readers.Wait()
}
