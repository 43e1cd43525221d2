package reactor_test

import "testing"

func TestAnnouncedEpochReachesAllNodes(t *testing.T) {
	const nodes = 20
	m, h := startAs(t, 10, nodes)
	recipients := func() int {
		clear(h.told)
		m.Gossip()
		return len(h.told)
	}
	recipients()
	next := *h.topology.Map
	next.Epoch++
	m.ApplyMap(h.topology.Self, &next)
	before := recipients()
	m.AnnounceEpoch(next.Epoch)
	if announced, after := recipients(), recipients(); announced != nodes-1 || before >= announced || after != before {
		t.Errorf("got gossip to %d, %d and %d nodes, want all others only the second time", before, announced, after)
	}
}
