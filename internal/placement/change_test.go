package placement_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

// apply takes the map one step on and checks what holds for every step.
func apply(t testing.TB, m *placement.Map, c placement.Change) *placement.Map {
	t.Helper()
	next, err := m.Apply(c)
	if err != nil {
		t.Fatalf("Apply: %v", err)
	}
	if err := next.Validate(); err != nil {
		t.Fatalf("%v: the map is not valid: %v", c, err)
	}
	if next.Epoch != m.Epoch+1 {
		t.Fatalf("%v: epoch %d follows %d", c, next.Epoch, m.Epoch)
	}
	return next
}

// refuse expects that the step does not fit the map.
func refuse(t testing.TB, m *placement.Map, c placement.Change, want string) {
	t.Helper()
	next, err := m.Apply(c)
	if next != nil || err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v: got %v, want an error with %q", c, err, want)
	}
}

func join(token string) placement.Change {
	return placement.Change{AddNode: &placement.AddNode{
		Token: token, Zone: "z9", Addresses: placement.Addresses{Peer: token + ":7001"},
	}}
}

func setState(id katakv.NodeID, state placement.NodeState) placement.Change {
	return placement.Change{SetNodeState: &placement.SetNodeState{ID: id, State: state}}
}

func begin(s *placement.Shard, source, target katakv.NodeID) placement.Change {
	return placement.Change{BeginMove: &placement.BeginMove{Shard: s.ID, Configured: s.Configured, Source: source, Target: target}}
}

func promote(s *placement.Shard) placement.Change {
	return placement.Change{PromoteMove: &placement.PromoteMove{Shard: s.ID, Configured: s.Configured}}
}

func cancel(s *placement.Shard) placement.Change {
	return placement.Change{CancelMove: &placement.CancelMove{Shard: s.ID, Configured: s.Configured}}
}

func finish(s *placement.Shard) placement.Change {
	return placement.Change{FinishMove: &placement.FinishMove{Shard: s.ID, Configured: s.Configured}}
}

func TestNodesComeAndGo(t *testing.T) {
	m := newMap(t, 3, 4, 3)
	remove := func(id katakv.NodeID) placement.Change {
		return placement.Change{RemoveNode: &placement.RemoveNode{ID: id}}
	}
	refuse(t, m, setState(2, placement.NodeDraining), "there would be 2")
	refuse(t, m, remove(2), "still has replicas")
	refuse(t, m, join(""), "no token")

	m = apply(t, m, join("d"))
	refuse(t, m, join("d"), placement.ErrNoChange.Error())
	if n := m.NodeByToken("d"); n == nil || n.ID != 4 || n.Weight != 1 || n.Zone != "z9" {
		t.Fatalf("NodeByToken: got %+v", n)
	}
	if m.NodeByToken("") != nil {
		t.Error("the empty token found a node")
	}

	m = apply(t, m, setState(2, placement.NodeDraining))
	refuse(t, m, setState(2, placement.NodeDraining), placement.ErrNoChange.Error())
	refuse(t, m, setState(2, "asleep"), "not known")
	refuse(t, m, remove(4), "there would be 2")
	m = apply(t, m, setState(2, placement.NodeActive))
	m = apply(t, m, remove(4))
	refuse(t, m, remove(4), placement.ErrNoChange.Error())
	refuse(t, m, remove(7), "not in the map")
	if m = apply(t, m, join("e")); m.NodeByToken("e").ID != 5 {
		t.Errorf("got %v, want a new id", m.NodeByToken("e").ID)
	}
}

// A node that lost its disk comes back under its old address, and is another one.
func TestAddNodeAtTheAddressOfADeadOne(t *testing.T) {
	m := newMap(t, 3, 4, 3)
	again := placement.Change{AddNode: &placement.AddNode{Token: "new", Addresses: m.Nodes[1].Addresses}}
	refuse(t, m, again, "node n2 has the same peer address")
	m = apply(t, m, setState(2, placement.NodeDead))
	m = apply(t, m, again)
	if m.NodeByToken("new").ID != 4 {
		t.Errorf("got %v", m.NodeByToken("new").ID)
	}
}

func TestMoveStepByStep(t *testing.T) {
	m := apply(t, newMap(t, 3, 4, 3), join("d"))
	before := m.Shard(1)
	source := before.Leader
	m = apply(t, m, begin(before, source, 4))
	copying := m.Shard(1)
	target, _ := copying.ReplicaOn(4)
	if copying.MoveStage() != placement.MoveCopying || !slices.Equal(copying.Voters(), before.Voters()) ||
		!slices.Equal(copying.Learners(), []placement.Replica{{ID: 16, Node: 4, Learner: true}}) || copying.Configured != m.Epoch {
		t.Fatalf("after the begin: %+v", copying)
	}
	refuse(t, m, begin(before, source, 4), "its replicas have changed")
	refuse(t, m, begin(copying, source, 4), "another move")
	refuse(t, m, finish(copying), "already copying")

	m = apply(t, m, promote(copying))
	promoted := m.Shard(1)
	if leaving, ok := promoted.ReplicaOn(source); !ok || !leaving.Leaving || promoted.MoveStage() != placement.MovePromoted {
		t.Fatalf("after the promotion: %+v", promoted)
	}
	if promoted.Leader != 4 || len(promoted.Voters()) != 3 || len(promoted.Learners()) != 0 || promoted.Configured != m.Epoch {
		t.Errorf("after the promotion: %+v", promoted)
	}
	refuse(t, m, promote(copying), "its replicas have changed")
	refuse(t, m, promote(promoted), "already promoted")
	refuse(t, m, cancel(promoted), "already promoted")

	m = apply(t, m, finish(promoted))
	done := m.Shard(1)
	if done.MoveStage() != placement.MoveNone || len(done.Replicas) != 3 || !slices.Equal(done.Replicas, promoted.Voters()) {
		t.Errorf("after the end: %+v", done)
	}
	if r, ok := done.Replica(target.ID); !ok || !r.Votes() {
		t.Errorf("the target is %+v", r)
	}
	// The members are the same as before the end: no leader has anything to do.
	if done.Configured != promoted.Configured {
		t.Errorf("configured at %d, then at %d", promoted.Configured, done.Configured)
	}
	refuse(t, m, finish(promoted), placement.ErrNoChange.Error())
	refuse(t, m, promote(done), "no move is in progress")
}

func TestCancelledMoveLeavesNothing(t *testing.T) {
	m := apply(t, newMap(t, 3, 4, 3), join("d"))
	before := m.Shard(2)
	m = apply(t, m, begin(before, 1, 4))
	m = apply(t, m, cancel(m.Shard(2)))
	if s := m.Shard(2); s.MoveStage() != placement.MoveCancelled || len(s.Learners()) != 0 || !slices.Equal(s.Voters(), before.Voters()) {
		t.Errorf("after the cancellation: %+v", s)
	}
	refuse(t, m, promote(m.Shard(2)), "already cancelled")
	m = apply(t, m, finish(m.Shard(2)))
	if s := m.Shard(2); !slices.Equal(s.Replicas, before.Replicas) || s.Move != nil || s.Leader != before.Leader {
		t.Errorf("got %+v, want %+v", s, before)
	}
}

func TestOneReplicaMoreAndOneLess(t *testing.T) {
	m := newMap(t, 6, 4, 5)
	free := func(s *placement.Shard) katakv.NodeID {
		for _, n := range m.Nodes {
			if _, ok := s.ReplicaOn(n.ID); !ok {
				return n.ID
			}
		}
		return 0
	}
	s := m.Shard(1)
	refuse(t, m, begin(s, 0, free(s)), "has 5 replicas already")
	refuse(t, m, begin(s, 0, 0), "neither source nor target")
	refuse(t, m, begin(s, free(s), 0), "no replica on")
	refuse(t, m, begin(s, s.Leader, 9), "not in the map")
	for voters := 4; voters >= 1; voters-- {
		leader := m.Shard(1).Leader
		m = apply(t, m, begin(m.Shard(1), leader, 0))
		if s := m.Shard(1); s.MoveStage() != placement.MovePromoted || s.Leader == leader || len(s.Voters()) != voters {
			t.Fatalf("%d voters should stay: %+v", voters, s)
		}
		m = apply(t, m, finish(m.Shard(1)))
	}
	refuse(t, m, begin(m.Shard(1), m.Shard(1).Leader, 0), "the only replica")

	target := free(m.Shard(1))
	refuse(t, apply(t, m, setState(target, placement.NodeDraining)), begin(m.Shard(1), 0, target), "is draining")
	m = apply(t, m, begin(m.Shard(1), 0, target))
	m = apply(t, m, promote(m.Shard(1)))
	m = apply(t, m, finish(m.Shard(1)))
	if s := m.Shard(1); len(s.Voters()) != 2 || s.Move != nil {
		t.Errorf("got %+v", s)
	}
}

func TestSettingsOfPlacement(t *testing.T) {
	m := newMap(t, 4, 4, 3)
	replicas := func(n int) placement.Change {
		return placement.Change{SetReplicas: &placement.SetReplicas{Replicas: n}}
	}
	refuse(t, m, replicas(5), "there would be 4")
	refuse(t, m, replicas(0), "0 replicas")
	refuse(t, m, replicas(3), placement.ErrNoChange.Error())
	if m = apply(t, m, replicas(1)); m.Settings.Replicas != 1 {
		t.Errorf("got %+v", m.Settings)
	}

	lead := func(node katakv.NodeID) placement.Change {
		return placement.Change{SetLeader: &placement.SetLeader{Shard: 1, Node: node}}
	}
	for _, n := range m.Nodes {
		_, member := m.Shard(1).ReplicaOn(n.ID)
		switch {
		case n.ID == m.Shard(1).Leader:
			refuse(t, m, lead(n.ID), placement.ErrNoChange.Error())
		case !member:
			refuse(t, m, lead(n.ID), "no replica of the shard that may lead")
		default:
			if next := apply(t, m, lead(n.ID)); next.Shard(1).Leader != n.ID {
				t.Errorf("got %v, want %v", next.Shard(1).Leader, n.ID)
			}
		}
	}
}

// Whatever is asked in whatever order: a map is valid, the one before it is untouched, ids never return, and the
// same step a second time does nothing.
func TestDrawnChanges(t *testing.T) {
	for _, seed := range require.Seeds(t, 60) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := newMap(t, 3+rng.IntN(3), 3, 1+rng.IntN(3))
		accepted := 0
		for step := range 300 {
			c := drawChange(rng, m, step)
			before := m.Encode()
			next, err := m.Apply(c)
			if !bytes.Equal(m.Encode(), before) {
				t.Fatalf("seed %d: %v changed the map it was applied to", seed, c)
			}
			if err != nil {
				continue
			}
			accepted++
			checkStep(t, m, next, c)
			m = next
		}
		if accepted < 20 {
			t.Errorf("seed %d: only %d changes were accepted", seed, accepted)
		}
	}
}

func checkStep(t *testing.T, m, next *placement.Map, c placement.Change) {
	t.Helper()
	if err := next.Validate(); err != nil {
		t.Fatalf("%v: %v\nbefore %s\nafter  %s", c, err, m.Encode(), next.Encode())
	}
	if next.Epoch != m.Epoch+1 || next.NextReplica < m.NextReplica || next.NextNode < m.NextNode {
		t.Fatalf("%v: epoch or ids went back: %s", c, next.Encode())
	}
	for i := range m.Shards {
		old, s := &m.Shards[i], &next.Shards[i]
		same := slices.Equal(old.Voters(), s.Voters()) && slices.Equal(old.Learners(), s.Learners())
		if same != (old.Configured == s.Configured) {
			t.Fatalf("%v: members of %v changed: %v, configured at %d, then at %d", c, s.ID, !same, old.Configured, s.Configured)
		}
	}
	if again, err := next.Apply(c); err == nil {
		t.Fatalf("%v can be applied twice: %s", c, again.Encode())
	}
}

// drawChange makes a step that often fits the map.
func drawChange(rng *rand.Rand, m *placement.Map, step int) placement.Change {
	node := func() katakv.NodeID { return m.Nodes[rng.IntN(len(m.Nodes))].ID }
	s := &m.Shards[rng.IntN(len(m.Shards))]
	someone := s.Replicas[rng.IntN(len(s.Replicas))].Node
	switch rng.IntN(16) {
	case 0:
		return join(fmt.Sprint("t", step))
	case 1:
		return setState(node(), []placement.NodeState{placement.NodeActive, placement.NodeDraining, placement.NodeDead}[rng.IntN(3)])
	case 2:
		return placement.Change{RemoveNode: &placement.RemoveNode{ID: node()}}
	case 3:
		return placement.Change{SetReplicas: &placement.SetReplicas{Replicas: 1 + rng.IntN(5)}}
	case 4:
		return placement.Change{SetLeader: &placement.SetLeader{Shard: s.ID, Node: someone}}
	case 5, 6:
		return begin(s, someone, node())
	case 7:
		return begin(s, 0, node())
	case 8:
		return begin(s, someone, 0)
	case 9, 10:
		return cancel(s)
	case 11, 12, 13:
		return promote(s)
	default:
		return finish(s)
	}
}

func FuzzDecodeChange(f *testing.F) {
	m := apply(f, newMap(f, 4, 3, 3), join("e"))
	m = apply(f, m, begin(m.Shard(1), m.Shard(1).Leader, 5))
	rng := rand.New(rand.NewPCG(1, 0))
	for step := range 40 {
		f.Add(placement.EncodeChange(drawChange(rng, m, step)))
	}
	f.Add(placement.EncodeChange(placement.Change{UpdateNode: &placement.UpdateNode{ID: 1, Zone: "a"}}))
	f.Add([]byte(`{"updateNode":null}`))
	f.Add([]byte(`{"finishMove":{"shard":1},"promoteMove":{"shard":1}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := placement.DecodeChange(data)
		if err != nil {
			return
		}
		next, err := m.Apply(c)
		if err == nil && next.Validate() != nil {
			t.Fatalf("Apply(%s): %v", data, next.Validate())
		}
		if err != nil && next != nil {
			t.Fatalf("Apply(%s): got a map with %v", data, err)
		}
	})
}

func TestSplitStepByStep(t *testing.T) {
	m := apply(t, newMap(t, 3, 4, 3), join("d"))
	parent := m.Shard(1)
	split := func(s *placement.Shard, at katakv.Slot) placement.Change {
		return placement.Change{SplitShard: &placement.SplitShard{Shard: s.ID, Configured: s.Configured, At: at}}
	}
	finishSplit := placement.Change{FinishSplit: &placement.FinishSplit{Shard: 5}}
	refuse(t, m, split(parent, parent.Slots.First), "but not the first")
	refuse(t, m, split(parent, parent.Slots.Last+1), "but not the first")
	refuse(t, m, split(m.Shard(0), 5), "no slots")
	moving := apply(t, m, begin(parent, parent.Leader, 4))
	refuse(t, moving, split(moving.Shard(1), 5), "is moving")

	m = apply(t, m, split(parent, 1000))
	child := m.Shard(5)
	if child.Parent != 1 || !child.Splitting || child.Slots.First != 1000 || child.Slots.Last != parent.Slots.Last ||
		m.Shard(1).Slots.Last != 999 || len(child.Voters()) != 3 || child.Configured != m.Epoch {
		t.Fatalf("after the split: %+v, %+v", m.Shard(1), child)
	}
	refuse(t, m, split(parent, 1000), placement.ErrNoChange.Error())
	for _, s := range []*placement.Shard{m.Shard(1), child} {
		refuse(t, m, split(s, s.Slots.First+1), "a split is in progress")
		refuse(t, m, begin(s, s.Leader, 4), "a split is in progress")
	}
	m = apply(t, m, finishSplit)
	refuse(t, m, finishSplit, placement.ErrNoChange.Error())
	m = apply(t, m, begin(m.Shard(5), child.Leader, 4))
	apply(t, m, split(m.Shard(1), 10))
}
