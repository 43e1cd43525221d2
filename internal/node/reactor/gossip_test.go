package reactor_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// host is a node without cores that keeps its last answers, and to whom it has sent probes.
type host struct {
	reactor.Host
	topology *router.Topology
	answer   *wire.ProbeAnswer
	probed   []katakv.NodeID
	told     map[katakv.NodeID]bool // by gossip
	reply    *wire.MapReply
	own      wire.Gossip
	gossip   *wire.Gossip // the last that was sent
	elapsed  time.Duration
}

func (h *host) Cores() []reactor.Core                     { return nil }
func (h *host) Monotonic() time.Duration                  { return time.Minute + h.elapsed }
func (h *host) Boot() time.Duration                       { return time.Minute }
func (h *host) Time() replica.Time                        { return replica.Time{} }
func (h *host) Publish(t *router.Topology)                { h.topology = t }
func (h *host) Topology() *router.Topology                { return h.topology }
func (h *host) SetGrants(map[katakv.NodeID]replica.Grant) {}
func (h *host) Own() wire.Gossip                          { return h.own }
func (h *host) Answered() uint64                          { return 0 }
func (h *host) SetDozing(bool)                            {}
func (h *host) ClockChanged(reactor.ClockChange)          {}
func (h *host) Judged(liveness.Verdict)                   {}

func (h *host) Send(to katakv.NodeID, m wire.Message) bool {
	switch m := m.(type) {
	case *wire.ProbeAnswer:
		h.answer = m
	case *wire.Probe:
		h.probed = append(h.probed, to)
	case *wire.MapReply:
		h.reply = m
	case *wire.Gossip:
		h.told[to], h.gossip = true, m
	}
	return true
}

// start returns node 1 of some nodes.
func start(t *testing.T, nodes int) (*reactor.Reactor, *host) { return startAs(t, 1, nodes) }

// currentNodes returns nodes that run this program.
func currentNodes(count int) []placement.Node {
	return slices.Repeat([]placement.Node{{FeatureLevel: katakv.MaxFeatureLevel}}, count)
}

func startAs(t *testing.T, self katakv.NodeID, nodes int) (*reactor.Reactor, *host) {
	t.Helper()
	settings := placement.Settings{Replicas: min(nodes, 3)}
	clusterMap, err := placement.Bootstrap(1, currentNodes(nodes), 1, settings)
	if err != nil {
		t.Fatal(err)
	}
	r := router.New(time.Second, 1)
	r.SetMap(self, clusterMap)
	h := &host{topology: r.Topology(), told: map[katakv.NodeID]bool{}}
	m := reactor.New(h, r, reactor.Locks{})
	m.StartProbing(liveness.Config{Boot: 1})
	return m, h
}

// TestGossipWithoutMeasurements: another node leaves out measurements that this one's earlier process had. This one
// confirms no gossip before it has them.
func TestGossipWithoutMeasurements(t *testing.T) {
	m, h := start(t, 3)
	version := uint64(0)
	receive := func(g wire.Gossip) (confirmed bool, measured int) {
		version++
		g.GossipVersion = version
		m.Receive(2, &g)
		m.Receive(2, &wire.Probe{Boot: 1, Sent: time.Second})
		return h.answer.GossipVersion == version, len(m.LastGossip(2).Measured.Usages)
	}
	whole := wire.Gossip{Measured: wire.Measured{Usages: []wire.Usage{{Shard: 1, Bytes: 1 << 30}}}}
	short := wire.Gossip{SameMeasured: true}
	for i, c := range []struct {
		gossip    wire.Gossip
		confirmed bool
		measured  int
	}{{short, false, 0}, {short, false, 0}, {whole, true, 1}, {short, true, 1}, {short, true, 1}} {
		if confirmed, measured := receive(c.gossip); confirmed != c.confirmed || measured != c.measured {
			t.Errorf("gossip %d: confirmed: %v, replicas measured: %d; want %v and %d", i, confirmed, measured,
				c.confirmed, c.measured)
		}
	}
}

// TestStoppingNodeHasHandedOver: it closes its connections soon, and this node may hear of the next leader only later.
// Writes that were sent to it meanwhile would have an unknown outcome.
func TestStoppingNodeHasHandedOver(t *testing.T) {
	m, _ := start(t, 3)
	leading := func(term katakv.Term) []wire.Leading { return []wire.Leading{{Shard: 1, Term: term}} }
	for i, c := range []struct {
		from   katakv.NodeID
		gossip wire.Gossip
		leader katakv.NodeID
	}{
		{2, wire.Gossip{Leading: leading(5)}, 2},
		{2, wire.Gossip{Leading: leading(5), Stopping: true}, 2},
		{2, wire.Gossip{Stopping: true}, 0},
		{3, wire.Gossip{Leading: leading(6)}, 3},
		{2, wire.Gossip{Stopping: true}, 3},
	} {
		m.Receive(c.from, &c.gossip)
		m.Route(func(r *router.Router) {
			if leader, _ := r.Leader(1); leader != c.leader {
				t.Errorf("after gossip %d requests go to node %d, want %d", i, leader, c.leader)
			}
		})
	}
}

func TestReaddressedNodeIsAvoidedForALimitedTime(t *testing.T) {
	m, h := start(t, 3)
	m.Readdressed(2)
	for _, c := range []struct {
		elapsed time.Duration
		want    []katakv.NodeID
	}{{29 * time.Second, []katakv.NodeID{2}}, {30 * time.Second, nil}} {
		h.elapsed = c.elapsed
		if got := m.Health().Readdressed; !slices.Equal(got, c.want) {
			t.Errorf("after %v: got %v, want %v", c.elapsed, got, c.want)
		}
	}
}

// TestBrokenConnection: a node that is not probed all the time is asked when a connection to it breaks. Requests go to
// it, and nobody else may notice that only this node is cut off from it.
func TestBrokenConnection(t *testing.T) {
	m, h := start(t, 20)
	partners := h.topology.Map.Partners(1)
	var far katakv.NodeID
	for _, id := range h.topology.Map.Others(1) {
		m.Receive(id, &wire.ProbeAnswer{Series: wire.GrantSeries{Boot: 1}, Boot: 1, Sent: time.Second})
		if !slices.Contains(partners, id) {
			far = id
		}
	}
	now := h.Boot()
	probed := func() bool {
		now += liveness.ProbeInterval
		h.probed = nil
		m.Watch(func(w *liveness.Watch) { w.Tick(now) })
		return slices.Contains(h.probed, far)
	}
	if probed() {
		t.Errorf("node %v, which shares nothing with node 1, is probed without a reason", far)
	}
	m.PeerDown(far, wire.ClassBulk)
	if !probed() {
		t.Errorf("node %v is not asked though the connection to it has broken", far)
	}
}

// TestManyDifferences: a node that has missed very many changes of the cluster map gets an answer that it can read.
func TestManyDifferences(t *testing.T) {
	m, h := start(t, 3)
	for range 1200 {
		next := *h.topology.Map
		next.Epoch++
		m.ApplyMap(1, &next)
	}
	m.Receive(2, &wire.MapRequest{Epoch: h.topology.Map.Epoch - 1100, Differences: true})
	if _, err := wire.Decode(wire.Append(nil, h.reply)); err != nil {
		t.Errorf("the answer with %d differences cannot be read: %v", len(h.reply.Differences), err)
	}
}

// TestAllHearWhoKnowsOfAClosedCluster: who closes a cluster waits until all nodes know.
func TestAllHearWhoKnowsOfAClosedCluster(t *testing.T) {
	const nodes, self = 60, 30 // has no replica of the map
	m, h := startAs(t, self, nodes)
	for _, id := range h.topology.Map.Others(self) {
		m.Receive(id, &wire.ProbeAnswer{Series: wire.GrantSeries{Boot: 1}, Boot: 1, Sent: time.Second})
	}
	tells := func(change func(*placement.Settings)) int {
		next := *h.topology.Map
		next.Epoch++
		change(&next.Settings)
		m.ApplyMap(self, &next)
		clear(h.told)
		m.Gossip()
		return len(h.told)
	}
	tells(func(*placement.Settings) {}) // the first gossip goes to all
	if told := tells(func(s *placement.Settings) { s.Hold = true }); told >= nodes/2 {
		t.Errorf("%d nodes are told at once of a map that is not urgent", told)
	}
	for _, readOnly := range []bool{true, false} {
		if told := tells(func(s *placement.Settings) { s.ReadOnly = readOnly }); told != nodes-1 {
			t.Errorf("read-only=%v: %d nodes are told, want %d", readOnly, told, nodes-1)
		}
	}
}

// A state that begins and ends between two ticks may have been sent with another change.
func TestGossipRetractsABriefState(t *testing.T) {
	for name, c := range map[string]struct {
		brief wire.Gossip
		sends bool
	}{
		"no change":     {wire.Gossip{}, false},
		"reindexing":    {wire.Gossip{Reindexing: []katakv.ShardID{1}}, true},
		"full database": {wire.Gossip{FullDatabases: 1}, true},
		"certificate":   {wire.Gossip{CertificateExpiry: 1}, true},
	} {
		m, h := start(t, 3)
		m.Receive(2, &wire.ProbeAnswer{Series: wire.GrantSeries{Boot: 1}, Boot: 1, Sent: time.Second})
		h.own = c.brief
		m.GossipSoon()
		m.CheckDeadlines()
		h.own = wire.Gossip{}
		clear(h.told)
		m.Tick(time.Second)
		m.CheckDeadlines()
		if h.told[2] != c.sends {
			t.Errorf("%s: gossip was sent: %t, want %t", name, h.told[2], c.sends)
		}
	}
}

func TestOnlySingleNodesStretchShortTimers(t *testing.T) {
	for nodes, want := range map[int][2]time.Duration{
		1: {100 * time.Millisecond, 100 * time.Millisecond},
		3: {reactor.RouterInterval, liveness.ProbeInterval},
	} {
		m, h := start(t, nodes)
		deadlines, pulse := m.CheckDeadlines(), m.Pulse()-h.Boot()
		if got := [2]time.Duration{deadlines.Round(time.Millisecond), pulse.Round(time.Millisecond)}; got != want {
			t.Errorf("%d nodes: got the delays %v, want %v", nodes, got, want)
		}
	}
}
