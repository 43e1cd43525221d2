package liveness_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// TestGrantsCostNoMoreInLargeClusters: an idle node gets grants all the time, from its few partners.
func TestGrantsCostNoMoreInLargeClusters(t *testing.T) {
	allocations := func(size int) float64 {
		nodes := make([]katakv.NodeID, size)
		for i := range nodes {
			nodes[i] = katakv.NodeID(2 + i)
		}
		w, now := liveness.New(liveness.Config{Boot: 1, Firm: true}), time.Second
		w.SetPeers(now, nodes, nodes[:3])
		return testing.AllocsPerRun(100, func() {
			now += time.Millisecond
			w.Answer(now, nodes[0], &wire.ProbeAnswer{
				Boot: 1, Series: wire.GrantSeries{Boot: 1}, Sent: now, Grant: liveness.FirmGrant,
			})
			if w.Grants()[nodes[0]].Until <= now {
				t.Fatal("the grant was not accepted")
			}
		})
	}
	if few, many := allocations(3), allocations(1000); many > few {
		t.Errorf("%v allocations for a grant among 1,000 nodes, %v among 3", many, few)
	}
}
