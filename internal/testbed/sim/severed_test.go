package sim

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestWriteLivenessWithASeveredNode(t *testing.T) {
	for _, tc := range []struct {
		name          string
		replicas      int
		hangs, wantOK bool
	}{
		{name: "stalls pause for a bare quorum", replicas: 3, wantOK: true},
		{name: "stalls continue with a spare replica", replicas: 5},
		{name: "a lost quorum is reported", replicas: 3, hangs: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newLoadedCluster(t, Options{Seed: 1, Nodes: tc.replicas, Replicas: tc.replicas})
			r := &run{Cluster: c.Cluster, plan: Plan{Severed: SeveredMute}}
			r.sever()
			c.opts.Disk.Stall, c.opts.Disk.StallTime = 1, time.Hour
			if tc.hangs {
				c.nodes[(c.severed.node+1)%tc.replicas].disk.stalledUntil = time.Hour
			}
			err := c.AwaitWrites(simcheck.NewLiveness(acceptTime, convergeTime))
			if tc.wantOK {
				c.must(err)
			} else {
				checktest.WantError(t, err, "acknowledged no write")
			}
			if c.opts.Disk.Stall != 1 {
				t.Error("stalls do not resume after the check")
			}
		})
	}
}
