package bootstrap_test

import (
	"context"
	"errors"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

var threePeers = []string{"a:1", "b:1", "c:1"}

// network has the nodes behind each peer address. They answer only status requests.
type network map[string][]*wire.NodeStatus

func (n network) ask(_ context.Context, peers []string, _ []wire.Message) ([]wire.Message, []error) {
	answers, errs := make([]wire.Message, len(peers)), make([]error, len(peers))
	for i, peer := range peers {
		errs[i] = errors.New("no answer")
		if n[peer] != nil {
			answers[i], errs[i] = bootstrap.Identify(peer, n[peer])
		}
	}
	return answers, errs
}

// single returns the status of a running cluster of one node.
func single(t *testing.T, cluster katakv.ClusterID, peer, process string) *wire.NodeStatus {
	addresses := placement.Addresses{Peer: peer}
	m, err := bootstrap.Plan([]placement.Node{{Addresses: addresses}}, bootstrap.Options{Cluster: cluster})
	if err != nil {
		t.Fatal(err)
	}
	return &wire.NodeStatus{Cluster: cluster, Node: 1, Active: true, Map: m.Encode(), Addresses: addresses, Process: process}
}

func TestEmptyNodeAndSharedNames(t *testing.T) {
	own := &wire.NodeStatus{Empty: true, Addresses: placement.Addresses{Peer: "a:1"}, Process: "own"}
	namesake, member := single(t, 7, "a:1", "namesake"), single(t, 7, "b:1", "member")
	for name, test := range map[string]struct {
		rounds []network
		want   bootstrap.Action
	}{
		"two addresses of each node": {[]network{{"a:1": {own, own}, "b:1": {member, member}}}, bootstrap.Join},
		"its own name is shared":     {[]network{{"a:1": {own, namesake}, "b:1": {member}}}, bootstrap.Wait},
		"only the namesake answers":  {[]network{{"a:1": {namesake}, "b:1": {member}}}, bootstrap.Wait},
		"the namesake restarts":      {[]network{{"a:1": {own, namesake}}, {"a:1": {own}, "b:1": {member}}}, bootstrap.Wait},
	} {
		former, err := bootstrap.NewFormer("a:1", bootstrap.Options{Peers: threePeers, Cluster: 1})
		if err != nil {
			t.Fatal(err)
		}
		for _, round := range test.rounds {
			if got, reason := former.Step(t.Context(), round.ask, own); got != test.want {
				t.Errorf("%s: got action %v (%v), want %v", name, got, reason, test.want)
			}
		}
	}
}

func TestDataAndSharedNames(t *testing.T) {
	running := single(t, 1, "a:1", "own")
	starting := *running
	starting.Starting = "own"
	shared := func(own *wire.NodeStatus) bootstrap.Ask {
		return network{"a:1": {single(t, 7, "a:1", "namesake"), own}, "b:1": {single(t, 7, "b:1", "stranger")}}.ask
	}
	startup := bootstrap.Startup{Peers: threePeers, Own: &starting}
	if got, reason := startup.Step(t.Context(), shared(&starting)); got != bootstrap.Done || startup.Self != "a:1" {
		t.Errorf("a start: got action %v (%v) as %q, want to serve as a:1", got, reason, startup.Self)
	}
	if err := bootstrap.CheckPeers(t.Context(), shared(running), threePeers, func() *wire.NodeStatus { return running }); err != nil {
		t.Errorf("a running node stops for another deployment: %v", err)
	}

	files := &wire.NodeStatus{Empty: true, Files: true, Starting: "own", Process: "own"}
	startup = bootstrap.Startup{Peers: threePeers, Own: files}
	got, reason := startup.Step(t.Context(), shared(files))
	if _, ambiguous := errors.AsType[*bootstrap.AmbiguousError](reason); got != bootstrap.Wait || !ambiguous {
		t.Errorf("with Redis's files: got action %v (%v), want to wait for unique names", got, reason)
	}
}
