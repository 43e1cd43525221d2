package events_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/events"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/placement"
)

type observation = events.Observation

func initial() observation {
	return observation{Time: time.Unix(100, 0), Self: 1, Leaders: []katakv.NodeID{1, 1}, Map: &placement.Map{
		Nodes:  []placement.Node{{ID: 1}, {ID: 2}},
		Shards: []placement.Shard{{Replicas: []placement.Replica{{Node: 1}}}, {ID: 1, Replicas: []placement.Replica{{Node: 1}}}},
	}}
}

func TestChangesBecomeEvents(t *testing.T) {
	for want, change := range map[string]func(before, now *observation){
		"election: Node n2 became leader of s0, s1;":            func(_, o *observation) { o.Leaders = []katakv.NodeID{2, 2} },
		"setting: read-only changed from false to true;":        func(_, o *observation) { o.Map.Settings.ReadOnly = true },
		"setting: dead-after changed from the default to 1m0s;": func(_, o *observation) { o.Map.Settings.DeadAfter = time.Minute },
		"setting: ACL users changed;":                           func(_, o *observation) { o.Map.Users = []placement.User{{Name: "secret"}} },
		"node: Node n2 changed from active to dead;":            func(_, o *observation) { o.Map.Nodes[1].State = placement.NodeDead },
		"node: Node n1 was removed;":                            func(_, o *observation) { o.Map.Nodes = o.Map.Nodes[1:] },
		"move: Node n1 dropped its replica of s1;move: Node n2 finished copying s1;": func(_, o *observation) {
			o.Map.Shards[1].Replicas[0].Node = 2
		},
		"move: Shard s2 was split off from s1;": func(_, o *observation) {
			o.Map.Shards, o.Leaders = append(o.Map.Shards, placement.Shard{ID: 2, Parent: 1}), append(o.Leaders, 1)
		},
		"problem: new;resolved: old;": func(before, now *observation) {
			before.Problems = []problems.Problem{{Kind: "a", Summary: "old"}, {Kind: "b", Summary: "9 shards"}}
			now.Problems = []problems.Problem{{Kind: "b", Summary: "8 shards"}, {Kind: "c", Summary: "new"}, {Kind: "brief", Since: now.Time}}
		},
	} {
		var log events.Log
		before, now := initial(), initial()
		change(&before, &now)
		log.Observe(before)
		known := len(log.Recent())
		log.Observe(now)
		log.Observe(now)
		got, recent := "", log.Recent()
		for _, e := range recent[:len(recent)-known] {
			got += string(e.Kind) + ": " + e.Text + ";"
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFrequentEventsDoNotDisplaceRareOnes(t *testing.T) {
	var log events.Log
	for i := range 10 * events.MaxPerKind {
		o := initial()
		o.Leaders[1] = katakv.NodeID(1 + i%2)
		log.Observe(o)
	}
	recent := log.Recent()
	if len(recent) != events.MaxPerKind+1 || !slices.ContainsFunc(recent, func(e events.Event) bool { return e.Kind == events.Node }) {
		t.Errorf("got %v", recent)
	}
}
