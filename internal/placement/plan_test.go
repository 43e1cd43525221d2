package placement_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

// carryOut takes one planned move through all its steps.
func carryOut(t testing.TB, m *placement.Map, b placement.BeginMove) *placement.Map {
	t.Helper()
	m = apply(t, m, placement.Change{BeginMove: &b})
	if m.Shard(b.Shard).MoveStage() == placement.MoveCopying {
		m = apply(t, m, promote(m.Shard(b.Shard)))
	}
	return apply(t, m, finish(m.Shard(b.Shard)))
}

// settle carries out whatever is planned, a drawn move each time, and returns the moves. Each must make the plan
// shorter by one.
func settle(t testing.TB, rng *rand.Rand, m *placement.Map) (*placement.Map, []placement.BeginMove) {
	t.Helper()
	var done []placement.BeginMove
	for plan := placement.Plan(m); len(plan) > 0; {
		next := plan[rng.IntN(len(plan))]
		m = carryOut(t, m, next)
		done = append(done, next)
		left := placement.Plan(m)
		if len(left) != len(plan)-1 {
			t.Fatalf("%d moves were planned; after one (%v) there are %d: %v, then %v", len(plan), &next, len(left), plan, left)
		}
		plan = left
	}
	return m, done
}

func settleLeaders(t testing.TB, m *placement.Map) *placement.Map {
	t.Helper()
	for _, l := range placement.PlanLeaders(m) {
		m = apply(t, m, placement.Change{SetLeader: &l})
	}
	if again := placement.PlanLeaders(m); len(again) > 0 {
		t.Fatalf("leaders are planned again: %v", again)
	}
	return m
}

// drawMap makes a cluster whose replicas are anywhere, with nodes of all states, weights and zones.
func drawMap(t testing.TB, rng *rand.Rand, maxNodes, maxShards int) *placement.Map {
	t.Helper()
	nodes := nodesAt(1 + rng.IntN(maxNodes))
	zones, heaviest := 1+rng.IntN(len(nodes)), 1+rng.IntN(4)
	for i := range nodes {
		nodes[i].Zone = fmt.Sprint("z", rng.IntN(zones))
		nodes[i].Weight = 1 + rng.IntN(heaviest)
	}
	m, err := placement.Bootstrap(1, nodes, 1+rng.IntN(maxShards), placement.Settings{Replicas: 1})
	if err != nil {
		t.Fatal(err)
	}
	for i := range m.Shards {
		s := &m.Shards[i]
		s.Replicas = nil
		for _, n := range rng.Perm(len(nodes))[:1+rng.IntN(min(5, len(nodes)))] {
			s.Replicas = append(s.Replicas, placement.Replica{ID: m.NextReplica, Node: katakv.NodeID(n + 1)})
			m.NextReplica++
		}
		s.Leader = s.Replicas[0].Node
	}
	for i := range m.Nodes {
		m.Nodes[i].State = []placement.NodeState{"", "", "", "", placement.NodeDraining, placement.NodeDead}[rng.IntN(6)]
	}
	if active := m.ActiveNodes(); active > 0 {
		m.Settings.Replicas = 1 + rng.IntN(min(5, active))
	}
	if err := m.Validate(); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestPlanFromAnywhere(t *testing.T) {
	for _, seed := range require.Seeds(t, 400) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := drawMap(t, rng, 9, 12)
		if m.ActiveNodes() == 0 {
			continue
		}
		t.Logf("seed %d: %s", seed, m.Encode())
		m, _ = settle(t, rng, m)
		checkPlaced(t, m)
		settleLeaders(t, m)
	}
}

// The number of planned moves is held against a search through all placements.
func TestPlanMovesAsLittleAsPossible(t *testing.T) {
	for _, seed := range require.Seeds(t, 1500) {
		rng := rand.New(rand.NewPCG(seed, 1))
		m := drawMap(t, rng, 6, 5)
		if m.ActiveNodes() == 0 {
			continue
		}
		want := 0
		for _, r := range newReferences(m) {
			want += fewestMoves(r)
		}
		if got := len(placement.Plan(m)); got != want {
			t.Fatalf("seed %d: got %d moves, want %d: %v\n%s", seed, got, want, placement.Plan(m), m.Encode())
		}
	}
}

// A node whose disk is nearly full gets no replicas. All plans come to an end.
func TestPlanSparesFullDisks(t *testing.T) {
	const losesReplicas = 2839638164376 // a full node must give up replicas, and must not get others in their place
	spared := 0
	for _, seed := range append(require.Seeds(t, 600), losesReplicas) {
		rng := rand.New(rand.NewPCG(seed, 6))
		m := drawMap(t, rng, 9, 12)
		var full []katakv.NodeID
		hasSpace := map[string]bool{} // zones with a node that has disk space
		for _, n := range m.Nodes {
			if n.State != placement.NodeActive {
				continue
			} else if rng.IntN(4) == 0 {
				full = append(full, n.ID)
			} else {
				hasSpace[n.Zone] = true
			}
		}
		if m.ActiveNodes() == 0 {
			continue
		}
		enough := len(hasSpace) >= m.WantedVoters(katakv.MetaShard) // for every shard, in zones of their own
		moves := 0
		for plan := placement.PlanMoves(m, &placement.Measurements{Full: full}).Moves; len(plan) > 0; moves++ {
			next := plan[rng.IntN(len(plan))]
			if slices.Contains(full, next.Target) {
				t.Fatalf("seed %d: the disk of %v is nearly full: %v\n%s", seed, next.Target, &next, m.Encode())
			}
			if enough && len(full) > 0 {
				spared++
			}
			m = carryOut(t, m, next)
			if plan = placement.PlanMoves(m, &placement.Measurements{Full: full}).Moves; moves > 100 {
				t.Fatalf("seed %d: after %d moves, more are planned: %v", seed, moves, plan)
			}
		}
	}
	if spared == 0 {
		t.Error("no map had full disks and free ones beside them")
	}
}

func TestPlanKeepsWhatBootstrapMade(t *testing.T) {
	for _, seed := range require.Seeds(t, 300) {
		rng := rand.New(rand.NewPCG(seed, 2))
		nodes := nodesAt(1 + rng.IntN(12))
		for i := range nodes {
			nodes[i].Zone, nodes[i].Weight = fmt.Sprint(rng.IntN(4)), 1+rng.IntN(5)
		}
		m, err := placement.Bootstrap(1, nodes, 1+rng.IntN(60), placement.Settings{Replicas: 1 + rng.IntN(min(5, len(nodes)))})
		if err != nil {
			t.Fatal(err)
		}
		checkPlaced(t, m)
		if moves, leaders := placement.Plan(m), placement.PlanLeaders(m); len(moves)+len(leaders) > 0 {
			t.Fatalf("seed %d: got %v and %v", seed, moves, leaders)
		}
	}
}

// A node that joins receives its share and no other replica moves. One that leaves gives away what it had, and hardly
// ever moves another.
func TestPlanWhenNodesJoinAndLeave(t *testing.T) {
	for _, seed := range require.Seeds(t, 60) {
		rng := rand.New(rand.NewPCG(seed, 3))
		nodes, shards := 3+rng.IntN(6), 1+rng.IntN(60)
		m, err := placement.Bootstrap(1, make([]placement.Node, nodes), shards, placement.Settings{Replicas: 1 + 2*rng.IntN(2)})
		if err != nil {
			t.Fatal(err)
		}
		for step := range 6 {
			if m.ActiveNodes() > m.Settings.Replicas && rng.IntN(2) == 0 {
				leaver := m.Nodes[rng.IntN(len(m.Nodes))].ID
				m = leave(t, rng, m, leaver)
			} else {
				m = enter(t, rng, m, fmt.Sprint("t", step))
			}
			checkPlaced(t, m)
			m = settleLeaders(t, m)
			checkLeaders(t, m)
		}
	}
}

// balanced returns the shards of which nodes have their fair share: all, but for a meta shard with more replicas than others.
func balanced(m *placement.Map) []placement.Shard {
	if m.WantedVoters(katakv.MetaShard) > m.Settings.Replicas {
		return m.Shards[1:]
	}
	return m.Shards
}

func enter(t *testing.T, rng *rand.Rand, m *placement.Map, token string) *placement.Map {
	t.Helper()
	counted := len(balanced(m))
	m = apply(t, m, placement.Change{AddNode: &placement.AddNode{Token: token}})
	joined := m.NodeByToken(token).ID
	m, moves := settle(t, rng, m)
	moves = slices.DeleteFunc(moves, func(b placement.BeginMove) bool { return b.Shard < balanced(m)[0].ID })
	fair := len(balanced(m)) * m.Settings.Replicas / len(m.Nodes)
	if len(balanced(m)) < counted && len(moves) == fair+1 {
		// The meta shard no longer counts towards the share of the node that had it, which may need another instead.
		if at := slices.IndexFunc(moves, func(b placement.BeginMove) bool { return b.Target != joined }); at >= 0 {
			moves = slices.Delete(moves, at, at+1)
		}
	}
	for _, b := range moves {
		if b.Target != joined || b.Source == 0 {
			t.Fatalf("%v joined, and the plan says: %v", joined, &b)
		}
	}
	if len(moves) != fair {
		t.Fatalf("%v received %d replicas, want %d", joined, len(moves), fair)
	}
	return m
}

func leave(t *testing.T, rng *rand.Rand, m *placement.Map, node katakv.NodeID) *placement.Map {
	t.Helper()
	had, first := 0, balanced(m)[0].ID
	for _, s := range balanced(m) {
		if _, ok := s.ReplicaOn(node); ok {
			had++
		}
	}
	m = apply(t, m, setState(node, []placement.NodeState{placement.NodeDraining, placement.NodeDead}[rng.IntN(2)]))
	m, moves := settle(t, rng, m)
	moves = slices.DeleteFunc(moves, func(b placement.BeginMove) bool { return b.Shard < first })
	others := 0
	for _, b := range moves {
		if b.Source != node || b.Target == 0 {
			others++
		}
	}
	// In one of some thousand drawn cases the shares cannot be kept with less than one more.
	if others > 1 || len(moves) != had+others {
		t.Fatalf("%v had %d replicas and leaves, and these moved: %v", node, had, moves)
	}
	return apply(t, m, placement.Change{RemoveNode: &placement.RemoveNode{ID: node}})
}

// checkPlaced holds a settled map against what Plan guarantees.
func checkPlaced(t testing.TB, m *placement.Map) {
	t.Helper()
	for _, r := range newReferences(m) {
		checkGroup(t, m, r)
	}
}

func checkGroup(t testing.TB, m *placement.Map, r *reference) {
	t.Helper()
	for i := range r.shards {
		s := &r.shards[i]
		var active []int
		for _, v := range s.Voters() {
			if at := slices.Index(r.nodes, v.Node); at >= 0 {
				active = append(active, at)
			}
		}
		if len(active) != r.replicas || !r.allowed(active) || r.replicas == r.wanted && len(s.Voters()) != r.replicas {
			t.Fatalf("%v has %v, want %d replicas with at most %d in a zone: %s", s.ID, s.Replicas, r.replicas, r.zoneCap, m.Encode())
		}
		for _, at := range active {
			r.load[at]++
		}
	}
	if !r.fair(r.load) {
		t.Fatalf("replicas per node %v, fair shares are %.2f: %s", r.load, r.share, m.Encode())
	}
}

// checkLeaders expects that every node leads its fair share within one. Where shards have a single replica that one leads, and
// the meta shard comes on top of what a node has of them.
func checkLeaders(t testing.TB, m *placement.Map) {
	t.Helper()
	leads, weights, limit := map[katakv.NodeID]int{}, 0, 1.0
	if m.Settings.Replicas == 1 {
		limit = 2
	}
	shards := m.Shards[1:] // without the meta shard
	for i := range shards {
		leads[shards[i].Leader]++
	}
	for _, n := range m.Nodes {
		weights += n.Weight
	}
	for _, n := range m.Nodes {
		fair := float64(len(shards)*n.Weight) / float64(weights)
		if off := float64(leads[n.ID]) - fair; off > limit || off < -limit {
			t.Fatalf("%v leads %d, its fair share is %.2f: %s", n.ID, leads[n.ID], fair, m.Encode())
		}
	}
}

func BenchmarkPlan(b *testing.B) {
	newNodes := func(count int) []placement.Node {
		nodes := make([]placement.Node, count)
		for i := range nodes {
			nodes[i].Zone = fmt.Sprint(i % 5)
		}
		return nodes
	}
	for _, c := range []struct {
		name   string
		nodes  int
		change func(m *placement.Map)
	}{
		{"nothing", 1000, func(*placement.Map) {}},
		{"one node joins", 999, func(m *placement.Map) { addNodes(m, 1) }},
		{"one node dies", 1000, func(m *placement.Map) { m.Nodes[500].State = placement.NodeDead }},
		{"a zone dies", 1000, func(m *placement.Map) {
			for i := range m.Nodes {
				if i%5 == 0 {
					m.Nodes[i].State = placement.NodeDead
				}
			}
		}},
		{"twice the nodes", 500, func(m *placement.Map) { addNodes(m, 500) }},
		{"five replicas", 1000, func(m *placement.Map) { m.Settings.Replicas = 5 }},
		{"a fourth node", 3, func(m *placement.Map) { addNodes(m, 1) }},
		{"an eleventh node", 10, func(m *placement.Map) { addNodes(m, 1) }},
	} {
		m, err := placement.Bootstrap(1, newNodes(c.nodes), katakv.MaxShards, placement.Settings{Replicas: 3})
		if err != nil {
			b.Fatal(err)
		}
		c.change(m)
		b.Run(c.name, func(b *testing.B) {
			moves := 0
			for b.Loop() {
				moves = len(placement.Plan(m))
			}
			b.ReportMetric(float64(moves), "moves")
		})
	}
}

func addNodes(m *placement.Map, count int) {
	for range count {
		m.Nodes = append(m.Nodes, placement.Node{ID: m.NextNode, Weight: 1, Zone: fmt.Sprint(int(m.NextNode-1) % 5)})
		m.NextNode++
	}
}

// A cluster that grew node by node is as well mixed as one that was created with all of them: what a lost node did
// falls to all others.
func TestJoinsMixNodes(t *testing.T) {
	m, err := placement.Bootstrap(1, make([]placement.Node, 3), 48, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	for nodes := 4; nodes <= 10; nodes++ {
		m = apply(t, m, placement.Change{AddNode: &placement.AddNode{Token: fmt.Sprint("t", nodes)}})
		for plan := placement.Plan(m); len(plan) > 0; plan = placement.Plan(m) {
			m = carryOut(t, m, plan[0])
		}
		pairs := map[[2]katakv.NodeID]int{}
		for _, s := range m.Shards {
			for i, a := range s.Replicas {
				for _, b := range s.Replicas[i+1:] {
					pairs[[2]katakv.NodeID{min(a.Node, b.Node), max(a.Node, b.Node)}]++
				}
			}
		}
		fair := 49 * 3 * 2 / (nodes * (nodes - 1))
		for pair, shared := range pairs {
			if shared > 2*fair+2 {
				t.Errorf("%d nodes: %v share %d shards, about %d would be fair", nodes, pair, shared, fair)
			}
		}
		if want := nodes * (nodes - 1) / 2; len(pairs) < want*9/10 {
			t.Errorf("%d nodes: only %d of %d pairs share a shard", nodes, len(pairs), want)
		}
	}
}

// The cluster map survives the loss of a node as soon as there are three, whatever the data is worth: the meta shard grows
// with the cluster, and shrinks with it.
func TestMetaShardGrowsWithTheCluster(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 5))
	m := newMap(t, 1, 4, 1)
	expect := func(meta, data int) {
		t.Helper()
		if moves := placement.Plan(m); len(moves) > 0 {
			m, _ = settle(t, rng, m)
		}
		m = settleLeaders(t, m)
		checkPlaced(t, m)
		if got := len(m.Shards[0].Voters()); got != meta {
			t.Errorf("%d nodes, %d replicas: the meta shard has %d voters, want %d", m.ActiveNodes(), m.Settings.Replicas, got, meta)
		}
		if got := len(m.Shards[1].Voters()); got != data {
			t.Errorf("%d nodes, %d replicas: a shard has %d voters, want %d", m.ActiveNodes(), m.Settings.Replicas, got, data)
		}
	}
	ask := func(replicas int) {
		m = apply(t, m, placement.Change{SetReplicas: &placement.SetReplicas{Replicas: replicas}})
	}
	expect(1, 1)
	m = apply(t, m, join("b"))
	expect(1, 1)
	m = apply(t, m, join("c"))
	expect(3, 1)
	ask(2)
	expect(3, 2)
	ask(3)
	expect(3, 3)
	addNodes(m, 2)
	expect(3, 3)
	ask(5)
	expect(5, 5)
	ask(1)
	expect(3, 1)
	for _, id := range []katakv.NodeID{1, 2, 3} {
		m = apply(t, m, setState(id, placement.NodeDead))
	}
	expect(1, 1)
}
