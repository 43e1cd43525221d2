package slowness_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

const ms = time.Millisecond

// node is a detector with its circumstances. link is the delay that the node adds to each of its round trips.
type node struct {
	sync, link, delay time.Duration
	bytes             int64
	zone              string
	idle              bool
	// lossOut and lossIn are the percentages of packets that the node loses.
	lossOut, lossIn uint32
	outages         liveness.Outages

	packets  map[int]wire.Packets
	detector slowness.Detector
	latency  wire.Latency
	probes   bool
}

// exchange counts 100 more packets in each direction between the node and a peer.
func (n *node) exchange(position int, peer *node) wire.Packets {
	if n.packets == nil {
		n.packets = make(map[int]wire.Packets)
	}
	p := n.packets[position]
	p.Sent = wire.PacketCount{Total: p.Sent.Total + 100, Lost: p.Sent.Lost + max(n.lossOut, peer.lossIn)}
	p.Received = wire.PacketCount{Total: p.Received.Total + 100, Lost: p.Received.Lost + max(n.lossIn, peer.lossOut)}
	n.packets[position] = p
	return p
}

type cluster []node

// run advances all nodes, and returns the positions of the slow ones.
func (c cluster) run(seconds int) (slow []int) {
	for range seconds {
		slow = nil
		for i := range c {
			n := &c[i]
			s := slowness.Sample{SchedulingDelay: n.delay, Outages: n.outages}
			if !n.idle || n.probes {
				s.Writes.Add(n.sync, n.bytes)
			}
			for j, p := range c {
				if j != i {
					s.Peers = append(s.Peers, slowness.Peer{
						Node: katakv.NodeID(j + 1), OtherZone: p.zone != n.zone, RoundTrip: ms + n.link + p.link, Latency: p.latency,
						Packets: n.exchange(j, &p),
					})
				}
			}
			if n.latency, n.probes = n.detector.Step(s); n.latency.Slow() {
				slow = append(slow, i)
			}
		}
	}
	return slow
}

func TestVerdicts(t *testing.T) {
	disk, link, idleDisk := node{sync: 300 * ms}, node{link: 100 * ms}, node{sync: 300 * ms, idle: true}
	for _, tc := range []struct {
		name  string
		nodes cluster
		want  []int
	}{
		{"one disk", cluster{disk, {}, {}}, []int{0}},
		{"a disk that is written once", cluster{{sync: 300 * ms, idle: true, probes: true}, {}, {}}, []int{0}},
		{"one link", cluster{{}, link, {}}, []int{1}},
		{"two disks of five", cluster{disk, disk, {}, {}, {}}, []int{0, 1}},
		{"two links of five", cluster{link, link, {}, {}, {}}, []int{0, 1}},
		{"a slow disk on a busy node", cluster{{sync: 300 * ms, delay: 20 * ms}, {}, {}}, []int{0}},
		{"two disks of three", cluster{disk, disk, {}}, nil},
		{"one disk of two", cluster{disk, {}}, nil},
		{"a single node", cluster{disk}, nil},
		{"all links", cluster{link, link, link}, nil},
		{"all disks, most of them idle", cluster{disk, idleDisk, idleDisk}, nil},
		{"a modest disk", cluster{{sync: 40 * ms}, {}, {}}, nil},
		{"large values", cluster{{sync: 200 * ms, bytes: 8 << 20}, {}, {}}, nil},
		{"a busy node", cluster{{sync: 200 * ms, link: 200 * ms, delay: 80 * ms}, {}, {}}, nil},
		{"a distant zone", cluster{{link: 100 * ms, zone: "far"}, {}, {}}, nil},
		{"loss of sent packets", cluster{{lossOut: 10}, {}, {}}, []int{0}},
		{"loss of received packets", cluster{{}, {lossIn: 10}, {}}, []int{1}},
		{"loss on a busy node", cluster{{lossOut: 10, delay: 80 * ms}, {}, {}}, []int{0}},
		{"two lossy nodes of five", cluster{{lossOut: 10}, {lossIn: 10}, {}, {}, {}}, []int{0, 1}},
		{"modest loss", cluster{{lossOut: 2, lossIn: 2}, {}, {}}, nil},
		{"loss everywhere", cluster{{lossOut: 10}, {lossOut: 5}, {lossOut: 5}}, nil},
		{"one lossy node of two", cluster{{lossOut: 10}, {}}, nil},
	} {
		for _, seconds := range []int{15, 600} {
			if got := tc.nodes.run(seconds); !slices.Equal(got, tc.want) {
				t.Errorf("%s, after %d s: got %v, want %v", tc.name, seconds, got, tc.want)
			}
		}
	}
}

func TestLinkToAnotherZoneDegrades(t *testing.T) {
	c := cluster{{zone: "a", link: 30 * ms}, {zone: "b"}, {zone: "c"}}
	c.run(10)
	c[0].link = 200 * ms
	if got := c.run(15); !slices.Equal(got, []int{0}) || c[0].latency.Disk.Slow {
		t.Errorf("got %v with %+v, want the network of node 0", got, c[0].latency)
	}
}

func TestBurstsAreIgnored(t *testing.T) {
	c := make(cluster, 3)
	for second := range 600 {
		if c[0].sync = ms; second%20 < 8 {
			c[0].sync = time.Second
		}
		if c.run(1) != nil {
			t.Fatalf("slow after %d s", second)
		}
	}
}

func TestRelapsesDelayRecovery(t *testing.T) {
	c := make(cluster, 3)
	episode := func(want int) {
		t.Helper()
		c[0].sync, c[0].idle = 300*ms, false
		c.run(15)
		c[0].sync = 40 * ms
		if c.run(2000) == nil {
			t.Fatal("recovered between the two thresholds")
		}
		c[0].sync, c[0].idle = ms, true
		if c.run(want) == nil || c.run(5) != nil {
			t.Fatalf("recovery did not take about %d s", want)
		}
		if c[0].probes || c[1].probes || c[0].latency != (wire.Latency{}) {
			t.Fatalf("a healthy cluster is not at rest: %+v", c)
		}
	}
	for _, want := range []int{30, 60, 120, 240, 480, 960, 960} {
		episode(want)
	}
	c.run(1800)
	episode(30)
}
