package bootstrap_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/raft/wire"
)

// formation is fake nodes that are addressed by their advertised peer addresses.
type formation struct {
	*fakeNodes
	names, peers []string
	starts       katakv.ClusterID
}

func newFormation(t *testing.T, count int) *formation {
	f := &formation{}
	f.fakeNodes, f.names = newFakeNodes(t, count)
	for _, name := range f.names {
		f.peers = append(f.peers, name+":1")
	}
	return f
}

// start starts a new process for node i, and returns the function that takes its next step.
func (f *formation) start(i int) func() bootstrap.Action {
	f.starts++
	former, err := bootstrap.NewFormer(f.peers[i], bootstrap.Options{Peers: f.peers, Cluster: f.starts})
	if err != nil {
		f.t.Fatal(err)
	}
	ask := func(ctx context.Context, peers []string, requests []wire.Message) ([]wire.Message, []error) {
		var names []string
		for _, peer := range peers {
			names = append(names, strings.TrimSuffix(peer, ":1"))
		}
		return f.askAll(ctx, names, requests)
	}
	return func() bootstrap.Action {
		n := f.nodes[f.names[i]]
		action, reason := former.Step(f.t.Context(), ask, f.handle(f.names[i], n, &wire.NodeStatusRequest{}).(*wire.NodeStatus))
		if (action == bootstrap.Wait) != (reason != nil) {
			f.t.Fatalf("action %v with reason %v", action, reason)
		}
		if action == bootstrap.Activate {
			f.allHavePrepared()
			n.active = true
		}
		return action
	}
}

func TestOnlyTheFirstPeerForms(t *testing.T) {
	f := newFormation(t, 3)
	got := []bootstrap.Action{f.start(2)(), f.start(1)(), f.start(0)(), f.start(1)()}
	if want := []bootstrap.Action{bootstrap.Wait, bootstrap.Wait, bootstrap.Done, bootstrap.Done}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestFormationResumes crashes the first peer before and after each of its requests.
func TestFormationResumes(t *testing.T) {
	const nodes, rounds = 3, 5 // status twice, check, prepare, activate
	for cut := range 2 * nodes * rounds {
		f := newFormation(t, nodes)
		f.cutAt, f.late = 1+cut/2, cut%2 == 1
		f.start(0)()
		f.cutAt = 0
		for i := range nodes {
			f.start(i)()
		}
		for name, n := range f.nodes {
			if !n.active || n.place.Cluster != f.nodes["a"].place.Cluster {
				t.Errorf("cut %d: node %s is %+v", cut, name, *n)
			}
		}
	}
}

// TestWipedNodesNeverForm tries every combination of intact, wiped and unreachable nodes, except all wiped.
func TestWipedNodesNeverForm(t *testing.T) {
	const nodes, combinations = 5, 3 * 3 * 3 * 3 * 3
	for combination := 1; combination < combinations; combination++ {
		f := newFormation(t, nodes)
		f.start(0)()
		want := bootstrap.Wait
		var wiped []int
		for i, digits := 0, combination; i < nodes; i, digits = i+1, digits/3 {
			switch digits % 3 {
			case 0:
				f.nodes[f.names[i]], wiped = &fakeNode{level: katakv.MinFeatureLevel}, append(wiped, i)
			case 1:
				delete(f.nodes, f.names[i])
			case 2:
				want = bootstrap.Join
			}
		}
		for _, i := range wiped {
			if got := f.start(i)(); got != want || f.nodes[f.names[i]].place != nil {
				t.Errorf("combination %d, node %d: got action %v, want %v and an empty node", combination, i, got, want)
			}
		}
	}
}

func TestNodeThatSawAClusterNeverForms(t *testing.T) {
	f := newFormation(t, 2)
	f.start(0)()
	f.nodes["a"] = &fakeNode{level: katakv.MinFeatureLevel}
	step := f.start(0)
	step()
	f.nodes["b"] = &fakeNode{level: katakv.MinFeatureLevel}
	if got := step(); got != bootstrap.Wait {
		t.Errorf("got action %v, want to wait", got)
	}
}

func TestNodePreparedForAnotherClusterWaits(t *testing.T) {
	f, other := newFormation(t, 2), newFormation(t, 2)
	other.starts = 100
	f.start(0)()
	other.start(0)()
	f.nodes["a"] = &fakeNode{id: 1, place: other.nodes["a"].place}
	if got := f.start(0)(); got != bootstrap.Wait {
		t.Errorf("got action %v, want to wait", got)
	}
}

func TestCheckMap(t *testing.T) {
	f := newFormation(t, 2)
	f.start(0)()
	for list, want := range map[string]bool{"a:1,b:1": true, "b:1,a:1": false, "a:1,b:1,c:1": false, "a:1": false} {
		if err := bootstrap.CheckMap(f.nodes["a"].place, bootstrap.Options{Peers: strings.Split(list, ",")}); (err == nil) != want {
			t.Errorf("%s: got %v", list, err)
		}
	}
}
