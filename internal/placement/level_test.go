package placement_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

const minimum = katakv.MinFeatureLevel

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
		m = mustApply(t, m, report(m, id, minimum))
	}
	raise := placement.PlanLevel(m)
	if raise == nil || raise.Level != minimum {
		t.Fatalf("got %v, want the minimum", raise)
	}
	wantRefused(t, m, placement.Change{RaiseFeatureLevel: &placement.RaiseFeatureLevel{Level: minimum + 1}}, "not all nodes support it")
	m = mustApply(t, m, placement.Change{RaiseFeatureLevel: raise})
	if again, err := placement.Decode(m.Encode()); err != nil || again.FeatureLevel != minimum || again.Node(3).FeatureLevel != minimum {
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
		nodes[i].FeatureLevel = minimum
	}
	m, err := placement.Bootstrap(7, nodes, 4, placement.Settings{Replicas: 3})
	if err != nil || m.FeatureLevel != minimum {
		t.Fatalf("a new cluster begins with %+v, %v, want the minimum", m, err)
	}
	limit := func(level katakv.FeatureLevel) placement.Change {
		return placement.Change{SetMaxFeatureLevel: &placement.SetMaxFeatureLevel{Level: level}}
	}
	m = mustApply(t, m, limit(minimum))
	for id := katakv.NodeID(1); id <= 3; id++ {
		m = mustApply(t, m, report(m, id, minimum+2))
	}
	if raise := placement.PlanLevel(m); raise != nil {
		t.Errorf("got %v, want none", raise)
	}
	wantRefused(t, m, placement.Change{RaiseFeatureLevel: &placement.RaiseFeatureLevel{Level: minimum + 1}}, "limit it")
	m = mustApply(t, m, report(m, 1, minimum)) // back to the older program
	m = mustApply(t, m, report(m, 1, minimum+1))
	m = mustApply(t, m, limit(0))
	raise := placement.PlanLevel(m)
	if raise == nil || raise.Level != minimum+1 {
		t.Fatalf("got %v, want the next level", raise)
	}
	m = mustApply(t, m, placement.Change{RaiseFeatureLevel: raise})
	wantRefused(t, m, limit(minimum), "cannot be lowered")
}

// TestLevelRisesToTheMinimumDespiteDeadNodesAndALimit begins with a map of an older release.
func TestLevelRisesToTheMinimumDespiteDeadNodesAndALimit(t *testing.T) {
	m := newMap(t, 3, 4, 3)
	m.Settings.MaxFeatureLevel = 1
	m = mustApply(t, m, report(m, 1, katakv.MaxFeatureLevel))
	m = mustApply(t, m, report(m, 2, katakv.MaxFeatureLevel))
	if raise, refusal := placement.PlanLevel(m), m.MinLevelError(1); raise != nil || !strings.Contains(refusal.Message, "on n3 too") {
		t.Fatalf("got %v and %v, want to wait for n3", raise, refusal)
	}
	m = mustApply(t, m, placement.Change{SetNodeState: &placement.SetNodeState{ID: 3, State: placement.NodeDead}})
	m = mustApply(t, m, placement.Change{RaiseFeatureLevel: placement.PlanLevel(m)})
	if err := m.Validate(); err != nil || m.FeatureLevel != minimum || placement.PlanLevel(m) != nil {
		t.Errorf("got level %d and %v, want to stay at the minimum", m.FeatureLevel, err)
	}
}

func TestLimitBelowTheMinimumHoldsDuringARollingUpgrade(t *testing.T) {
	m := newMap(t, 3, 4, 3)
	m.Settings.MaxFeatureLevel = 1
	m = mustApply(t, m, report(m, 1, katakv.MaxFeatureLevel))
	m = mustApply(t, m, report(m, 2, minimum))
	m = mustApply(t, m, report(m, 3, minimum))
	raise, refusal := placement.PlanLevel(m), m.MinLevelError(1)
	if raise != nil || !strings.Contains(refusal.Message, "max-feature-level=0") {
		t.Errorf("got %v and %v, want no change, and advice about the limit", raise, refusal)
	}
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
