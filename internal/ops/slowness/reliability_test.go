package slowness_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/raft/wire"
)

func TestBurstsOfLossAreIgnored(t *testing.T) {
	c := make(cluster, 3)
	for second := range 600 {
		c[0].lossOut = 0
		if second%20 < 3 {
			c[0].lossOut = 80
		}
		if second%7 == 0 {
			c[1].packets = nil // its connections are replaced
		}
		if slow := c.run(1); slow != nil {
			t.Fatalf("%v are slow after %d s", slow, second)
		}
	}
}

func TestLossyNodeRecovers(t *testing.T) {
	c := cluster{{lossOut: 10}, {}, {}}
	c.run(15)
	if got, want := c[0].latency.Reliability, (wire.Reliability{LossPercent: 10, Lossy: true}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	c[0].lossOut = 1
	if c.run(30) == nil || c.run(5) != nil || c[0].latency != (wire.Latency{}) {
		t.Errorf("recovery did not take about 30 s: %+v", c[0].latency)
	}
}

// cutOff gives some nodes an outage, and returns the nodes that are slow before it ends.
func (c cluster) cutOff(nodes ...int) (slow []int) {
	for _, i := range nodes {
		c[i].outages.Ongoing = true
	}
	slow = c.run(1)
	for _, i := range nodes {
		c[i].outages.Ongoing = false
		c[i].outages.Count++
	}
	return slow
}

func TestThirdOutageIsFlapping(t *testing.T) {
	c := make(cluster, 3)
	for range 2 {
		for i, want := range [][]int{nil, nil, {0}, {0}} {
			if got := c.cutOff(0); !slices.Equal(got, want) || !slices.Equal(c.run(290), want) {
				t.Fatalf("outage %d: got %v, want %v for minutes", i+1, got, want)
			}
		}
		if c.run(15) != nil || c[0].latency != (wire.Latency{}) {
			t.Fatalf("five minutes after the last outage: %+v", c[0].latency)
		}
	}
}

func TestOutagesThatAreNotFlapping(t *testing.T) {
	c := make(cluster, 3)
	for range 5 {
		if c.cutOff(0) != nil || c.run(310) != nil {
			t.Fatal("rare outages count")
		}
	}
	for range 5 {
		if c.cutOff(0, 1, 2) != nil || c.run(10) != nil {
			t.Fatal("outages of the whole network count")
		}
	}
	c[1], c[2] = node{}, node{}
	if c.run(10) != nil {
		t.Fatal("outages of the whole network count once the peers have restarted")
	}
}
