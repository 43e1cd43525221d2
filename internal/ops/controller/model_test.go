package controller_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// model is a cluster as the controller sees it: a map that takes changes, and shards that follow it a little later.
type model struct {
	t      *testing.T
	rng    *rand.Rand
	now    time.Duration
	m      *placement.Map
	follow map[katakv.ShardID]placement.Shard // what the configuration of each shard is by now
	ready  map[katakv.ReplicaID]bool          // learners that have caught up
	down   map[katakv.NodeID]bool
	full   []katakv.NodeID // disks that are nearly full
	limits controller.Limits
	c      *controller.Controller

	// sizes are those of the shards; nil: nothing is measured. disks has how much each differs from the usual size.
	sizes map[katakv.ShardID]int64
	disks map[katakv.NodeID]int64
	// crashing are nodes that seem alive, but never finish a copy.
	crashing map[katakv.NodeID]bool
	// fitsBetweenCrashes is the size of the shards that do arrive on them.
	fitsBetweenCrashes int64

	steps []string // what was proposed and accepted
	moves int      // that began
	// crash is how often a controller ends after a step, and another one begins.
	crash float64
}

func newModel(t *testing.T, nodes, shards, replicas int) *model {
	t.Helper()
	all := make([]placement.Node, nodes)
	for i := range all {
		all[i].Addresses, all[i].FeatureLevel = addressesOf(i+1), katakv.MinFeatureLevel
	}
	m, err := placement.Bootstrap(7, all, shards, placement.Settings{Replicas: replicas})
	if err != nil {
		t.Fatal(err)
	}
	w := &model{
		t: t, rng: rand.New(rand.NewPCG(1, 2)), m: m, follow: map[katakv.ShardID]placement.Shard{},
		ready: map[katakv.ReplicaID]bool{}, down: map[katakv.NodeID]bool{},
	}
	for _, s := range m.Shards {
		w.follow[s.ID] = s
	}
	w.restart()
	return w
}

func addressesOf(id int) placement.Addresses {
	return placement.Addresses{
		Peer: fmt.Sprintf("h%d:1", id), Cluster: fmt.Sprintf("h%d:2", id), Plain: fmt.Sprintf("h%d:3", id), HTTP: fmt.Sprintf("h%d:4", id),
	}
}

// restart begins with a controller that knows nothing.
func (w *model) restart() {
	w.c = controller.New(w.limits)
	w.c.SetMap(w.m)
}

// change changes the map as an operator does.
func (w *model) change(c placement.Change) {
	w.t.Helper()
	if err := w.apply(c); err != nil {
		w.t.Fatal(err)
	}
}

func (w *model) apply(c placement.Change) error {
	next, err := w.m.Apply(c)
	if err != nil {
		return err
	}
	if err := next.Validate(); err != nil {
		w.t.Fatalf("%v: %v", c, err)
	}
	w.m = next
	return nil
}

func (w *model) join() katakv.NodeID {
	w.t.Helper()
	id := w.m.NextNode
	w.change(placement.Change{AddNode: &placement.AddNode{
		Token: fmt.Sprint("t", id), Addresses: addressesOf(int(id)), FeatureLevel: w.m.FeatureLevel,
	}})
	return id
}

// tick lets a little time pass: shards follow the map, and the controller does what it wants.
func (w *model) tick() {
	w.t.Helper()
	w.now += 50 * time.Millisecond
	for i := range w.m.Shards {
		if s := w.m.Shards[i]; w.rng.IntN(3) == 0 && w.hasMajority(&s) {
			w.follow[s.ID] = s
		}
	}
	w.c.SetMap(w.m)
	w.c.SetMeasurements(w.measure(), w.copies())
	w.c.Tick(w.now, w.sight())
	fx := w.c.Effects()
	for _, q := range fx.Ask {
		w.c.Answered(q.Shard, w.status(q.Shard))
	}
	for _, change := range fx.Propose {
		if w.rng.Float64() < w.crash {
			w.restart() // and what it wanted is never proposed
			return
		}
		w.check(&change)
		if err := w.apply(change); err != nil {
			w.t.Fatalf("the controller proposed what does not fit: %v", err)
		}
		w.steps = append(w.steps, change.String())
	}
	if len(fx.Propose) > 0 {
		w.c.Proposed(len(fx.Propose))
	}
	if w.rng.Float64() < w.crash {
		w.restart()
	}
}

// check holds a step against what is true and not only said.
func (w *model) check(c *placement.Change) {
	w.t.Helper()
	switch {
	case c.BeginMove != nil:
		w.moves++
	case c.PromoteMove != nil:
		for _, target := range w.m.Shard(c.PromoteMove.Shard).Targets() {
			if !w.ready[target.ID] {
				w.t.Errorf("%v, which has not caught up", c)
			}
		}
	case c.FinishSplit != nil:
		if w.follow[c.FinishSplit.Shard].ID == 0 {
			w.t.Errorf("%v, which does not live yet", c)
		}
	case c.FinishMove != nil:
		if s := w.m.Shard(c.FinishMove.Shard); w.follow[s.ID].Configured != s.Configured {
			w.t.Errorf("%v, which its members do not follow", c)
		}
	}
	traffic := map[katakv.NodeID]int{}
	for i := range w.m.Shards {
		if s := &w.m.Shards[i]; s.Move != nil {
			target, _ := s.Replica(s.Move.Target)
			for _, id := range []katakv.ReplicaID{s.Move.Source, s.Move.Target, s.Move.SecondTarget} {
				isIdleSource := id == s.Move.Source && w.crashing[target.Node] && !s.Move.Reason.OnlyBalances()
				if r, ok := s.Replica(id); ok && !isIdleSource {
					traffic[r.Node]++
				}
			}
		}
	}
	for id, count := range traffic {
		if count > controller.DefaultNodeMoves {
			w.t.Errorf("%d moves from or to %v", count, id)
		}
	}
}

func (w *model) hasMajority(s *placement.Shard) bool {
	live, voters := 0, s.Voters()
	for _, r := range voters {
		if !w.down[r.Node] {
			live++
		}
	}
	return 2*live > len(voters)
}

// status is what a shard's leader says; nil if it has none.
func (w *model) status(shard katakv.ShardID) *internode.ShardStatus {
	s := w.follow[shard]
	if !w.hasMajority(&s) {
		return nil
	}
	status := &internode.ShardStatus{Configured: s.Configured}
	for _, r := range s.Learners() {
		isInterrupted := w.crashing[r.Node] && (w.fitsBetweenCrashes == 0 || w.sizes[shard] > w.fitsBetweenCrashes)
		if !w.down[r.Node] && !isInterrupted && w.rng.IntN(2) == 0 {
			w.ready[r.ID] = true
		}
		if w.ready[r.ID] {
			status.Ready = append(status.Ready, r.ID)
		}
	}
	return status
}

func (w *model) sight() controller.Liveness {
	sight := controller.Liveness{}
	for _, n := range w.m.Nodes {
		if w.down[n.ID] {
			sight.Silent, sight.Suspects = append(sight.Silent, n.ID), append(sight.Suspects, n.ID)
		} else {
			sight.Heard = append(sight.Heard, n.ID)
		}
	}
	return sight
}

// run lets time pass.
func (w *model) run(d time.Duration) {
	w.t.Helper()
	for end := w.now + d; w.now < end; {
		w.tick()
	}
}

// settle runs until nothing is left to do, and checks that all is well.
func (w *model) settle() {
	w.t.Helper()
	for range 100_000 {
		w.tick()
		moving := slices.ContainsFunc(w.m.Shards, func(s placement.Shard) bool { return s.Move != nil || s.Splitting })
		if !moving && len(placement.PlanMoves(w.m, new(w.measure())).Moves) == 0 && len(placement.PlanLeaders(w.m)) == 0 {
			return
		}
	}
	w.t.Fatalf("it does not come to an end; the last steps: %q", w.steps[max(0, len(w.steps)-20):])
}

// replicas counts those on a node.
func (w *model) replicas(id katakv.NodeID) int {
	count := 0
	for i := range w.m.Shards {
		if _, ok := w.m.Shards[i].ReplicaOn(id); ok {
			count++
		}
	}
	return count
}
