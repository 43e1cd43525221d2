package placement_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// report tells what the program of a node supports, as the node does when it starts.
func report(m *placement.Map, id katakv.NodeID, level katakv.FeatureLevel) placement.Change {
	n := m.Node(id)
	return placement.Change{UpdateNode: &placement.UpdateNode{ID: id, Zone: n.Zone, Addresses: n.Addresses, FeatureLevel: level}}
}

func mustApply(t *testing.T, m *placement.Map, c placement.Change) *placement.Map {
	t.Helper()
	next, err := m.Apply(c)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func wantRefused(t *testing.T, m *placement.Map, c placement.Change, want string) {
	t.Helper()
	if _, err := m.Apply(c); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v: got %v, want an error with %q", c, err, want)
	}
}

// TestLevelRisesOnceAllSupportIt begins with a map of the release that knew no levels.
func TestLevelRisesOnceAllSupportIt(t *testing.T) {
	m := newMap(t, 3, 4, 3)
	if m.FeatureLevel != 0 || strings.Contains(string(m.Encode()), "eatureLevel") {
		t.Fatalf("a map without levels is %s", m.Encode())
	}
	for id := katakv.NodeID(1); id <= 3; id++ {
		if raise := placement.PlanLevel(m); raise != nil {
			t.Fatalf("%v, although %v supports none", raise, id)
		}
		m = mustApply(t, m, report(m, id, 1))
	}
	raise := placement.PlanLevel(m)
	if raise == nil || raise.Level != 1 {
		t.Fatalf("got %v, want level 1", raise)
	}
	wantRefused(t, m, placement.Change{RaiseFeatureLevel: &placement.RaiseFeatureLevel{Level: 2}}, "not all nodes support it")
	m = mustApply(t, m, placement.Change{RaiseFeatureLevel: raise})
	if again, err := placement.Decode(m.Encode()); err != nil || again.FeatureLevel != 1 || again.Node(3).FeatureLevel != 1 {
		t.Errorf("got %+v, %v", again, err)
	}
	if _, err := m.Apply(placement.Change{RaiseFeatureLevel: raise}); !errors.Is(err, placement.ErrNoChange) {
		t.Errorf("raised again: got %v", err)
	}
	wantRefused(t, m, report(m, 2, 0), "start a newer katakv")
	wantRefused(t, m, placement.Change{AddNode: &placement.AddNode{Token: "old", Addresses: placement.Addresses{Peer: "10.0.0.9:1"}}},
		"start a newer katakv")
}

func TestLevelIsHeldBack(t *testing.T) {
	nodes := nodesAt(3)
	for i := range nodes {
		nodes[i].FeatureLevel = 1
	}
	m, err := placement.Bootstrap(7, nodes, 4, placement.Settings{Replicas: 3})
	if err != nil || m.FeatureLevel != 1 {
		t.Fatalf("a new cluster begins with %+v, %v, want level 1", m, err)
	}
	limit := func(level katakv.FeatureLevel) placement.Change {
		return placement.Change{SetMaxFeatureLevel: &placement.SetMaxFeatureLevel{Level: level}}
	}
	m = mustApply(t, m, limit(1))
	for id := katakv.NodeID(1); id <= 3; id++ {
		m = mustApply(t, m, report(m, id, 3))
	}
	if raise := placement.PlanLevel(m); raise != nil {
		t.Errorf("got %v, want none", raise)
	}
	wantRefused(t, m, placement.Change{RaiseFeatureLevel: &placement.RaiseFeatureLevel{Level: 2}}, "limit it")
	m = mustApply(t, m, report(m, 1, 1)) // back to the older program
	m = mustApply(t, m, report(m, 1, 2))
	m = mustApply(t, m, limit(0))
	raise := placement.PlanLevel(m)
	if raise == nil || raise.Level != 2 {
		t.Fatalf("got %v, want level 2", raise)
	}
	m = mustApply(t, m, placement.Change{RaiseFeatureLevel: raise})
	wantRefused(t, m, limit(1), "cannot be lowered")
}

// TestNewerMapsAreRefused decodes maps of a program that knows more than this one.
func TestNewerMapsAreRefused(t *testing.T) {
	m := newMap(t, 3, 4, 3)
	later := strings.Replace(string(m.Encode()), `"epoch"`, `"colour":1,"featureLevel":99,"epoch"`, 1)
	for _, data := range []string{later, strings.Replace(later, `"colour":1,`, "", 1)} {
		_, err := placement.Decode([]byte(data))
		if level, ok := errors.AsType[*placement.LevelError](err); !ok || level.Cluster != 7 || level.Level != 99 {
			t.Errorf("got %v", err)
		}
	}
	unknown := strings.Replace(string(m.Encode()), `"epoch"`, `"colour":1,"epoch"`, 1)
	if _, err := placement.Decode([]byte(unknown)); err == nil || !strings.Contains(err.Error(), `"colour": start a newer katakv`) {
		t.Errorf("got %v", err)
	}
}

func TestSentinelAddressIsRecorded(t *testing.T) {
	m := newMap(t, 1, 1, 1)
	change := report(m, 1, 12)
	m = mustApply(t, m, change)
	change.UpdateNode.Sentinel = "host:7500"
	if got := mustApply(t, m, change).Node(1).Sentinel; got != "host:7500" {
		t.Errorf("got %q, want host:7500", got)
	}
	change.UpdateNode.Sentinel = "nowhere"
	wantRefused(t, m, change, "sentinel address")
}
