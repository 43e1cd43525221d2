package simformation

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

var errSilent = errors.New("no answer")

// history is the committed state of a cluster. An old copy of a volume has its own.
type history struct{ latest *placement.Map }

// volume is what a node keeps across restarts.
type volume struct {
	files    bool
	snapshot katakv.ClusterID
	id       katakv.NodeID
	stored   *placement.Map
	history  *history // nil until the node is active
	conflict bool
	// lastWrite orders the writes that the node has accepted while it served alone.
	lastWrite int64
}

func (v *volume) hasData() bool { return v.files || v.snapshot != 0 || v.history != nil }

// node is one entry of the peer list.
type node struct {
	world   *world
	address string
	process string
	volume
	// resume is nil while no process runs. pause returns false once it has been killed.
	resume func() (struct{}, bool)
	end    func()
	pause  func() bool
	// starting is the process's answer until it has opened its data.
	starting *wire.NodeStatus
}

func (n *node) running() bool { return n.resume != nil && n.starting == nil }

func (n *node) status() *wire.NodeStatus {
	s := &wire.NodeStatus{
		Node: n.id, Empty: n.stored == nil, Active: n.history != nil, Files: n.files, Snapshot: n.snapshot,
		Addresses: placement.Addresses{Peer: n.address}, FeatureLevel: katakv.MaxFeatureLevel, Process: n.process,
	}
	if n.stored != nil {
		s.Cluster, s.Map = n.stored.Cluster, n.stored.Encode()
	}
	return s
}

func (n *node) options() bootstrap.Options {
	w := n.world
	return bootstrap.Options{
		Peers: w.peers, Cluster: katakv.ClusterID(w.unique()), Shards: bootstrap.AutoShards, Listed: true,
		FirstAlone: len(w.peers) < bootstrap.DefaultReplicas, Snapshot: n.snapshot,
	}
}

// step starts the process if necessary, and runs it until its next request.
func (n *node) step() {
	if n.resume == nil {
		n.process = fmt.Sprint(n.world.unique())
		n.starting = n.status()
		n.starting.Starting, n.starting.Addresses, n.starting.LastWrite = n.process, placement.Addresses{}, n.lastWrite
		n.resume, n.end = iter.Pull(func(yield func(struct{}) bool) {
			alive := true
			n.pause = func() bool { alive = alive && yield(struct{}{}); return alive }
			n.exit(n.run(context.Background()))
		})
	}
	if _, alive := n.resume(); !alive {
		n.kill()
	}
}

func (n *node) kill() {
	if n.resume != nil {
		n.end()
		n.resume = nil
	}
}

// run is the life of a process. It returns the reason for a stop, or nil after a kill.
func (n *node) run(ctx context.Context) error {
	w := n.world
	startup := bootstrap.Startup{Peers: w.peers, Own: n.starting, HadConflict: n.conflict}
	for action, reason := bootstrap.Wait, error(nil); action != bootstrap.Done; {
		if action, reason = startup.Step(ctx, n.ask); !n.pause() {
			return nil
		} else if action == bootstrap.Stop {
			return reason
		}
	}
	w.check(startup.Self == n.address, "%s takes itself for %s", n.address, startup.Self)
	// With four peers, the two empty ones may have joined it before the conflict was found.
	w.check(!n.conflict || len(n.stored.Nodes) >= bootstrap.DefaultReplicas,
		"%s serves alone again, although its conflict is not resolved", n.address)
	if n.files {
		w.checkFounding(n, 0)
		n.found()
	}
	n.starting = nil
	former, err := bootstrap.NewFormer(n.address, n.options())
	for err == nil && n.pause() {
		switch {
		case n.history == nil:
			n.form(ctx, former)
		case len(n.stored.Nodes) < bootstrap.DefaultReplicas:
			n.lastWrite = int64(w.unique())
			err = bootstrap.CheckPeers(ctx, n.ask, w.peers, n.status)
			fallthrough
		default:
			n.stored = n.history.latest
		}
	}
	return err
}

// exit records a conflict, and answers for a few more rounds, as a real process does.
func (n *node) exit(err error) {
	if _, conflict := errors.AsType[*bootstrap.ConflictError](err); conflict {
		n.world.check(n.world.divided, "%s stops without a reason: %v", n.address, err)
		n.world.checkAdvice(n, err)
		n.conflict = n.history != nil
	}
	for i := 0; n.starting != nil && i < 3*len(n.world.peers); i++ {
		n.pause()
	}
}

// found makes the volume that of a new cluster of one node.
func (n *node) found() {
	m, err := bootstrap.Plan([]placement.Node{
		{Addresses: placement.Addresses{Peer: n.address}, FeatureLevel: katakv.MaxFeatureLevel},
	}, n.options())
	n.world.check(err == nil, "plan a cluster: %v", err)
	n.volume = volume{id: 1, stored: m, history: &history{m}}
}

func (n *node) form(ctx context.Context, former *bootstrap.Former) {
	action, _ := former.Step(ctx, n.ask, n.status())
	switch {
	case !n.pause():
	case n.world.neighbor != nil:
		n.world.check(action == bootstrap.Wait, "%s may join another deployment's cluster", n.address)
	case action == bootstrap.Activate:
		n.activate()
	case action == bootstrap.Join:
		for _, member := range n.world.nodes {
			if n.stored == nil && member.running() && member.history != nil && !n.world.loses() {
				n.join(member)
			}
		}
	}
}

// join asks a member for admission. Other members store the new map later, as by gossip.
func (n *node) join(member *node) {
	m, token := member.history.latest, fmt.Sprint("token-", n.world.unique())
	changes, err := controller.PlanJoin(m, controller.Liveness{Silent: m.Others(member.id)}, &placement.AddNode{
		Token: token, Addresses: placement.Addresses{Peer: n.address}, FeatureLevel: katakv.MaxFeatureLevel,
	})
	for ; err == nil && len(changes) > 0; changes = changes[1:] {
		m, err = m.Apply(changes[0])
	}
	if n.world.check(err == nil, "%s cannot join: %v", n.address, err) {
		member.history.latest, member.stored = m, m
		n.volume = volume{id: m.NodeByToken(token).ID, stored: m, history: member.history}
	}
}

func (n *node) activate() {
	n.world.checkFounding(n, n.stored.Cluster)
	for _, other := range n.world.nodes {
		if other.history != nil {
			n.history = other.history
			return
		}
	}
	n.history = &history{n.stored}
}

// ask implements [bootstrap.Ask]. Anything can happen between two requests.
func (n *node) ask(_ context.Context, peers []string, requests []wire.Message) ([]wire.Message, []error) {
	answers, errs := make([]wire.Message, len(peers)), make([]error, len(peers))
	for _, i := range n.world.rng.Perm(len(peers)) {
		errs[i] = errSilent
		if peer := n.world.node(peers[i]); n.pause() && peer.resume != nil && !n.world.loses() {
			if answer := peer.answer(requests[i]); !n.world.loses() {
				answers[i], errs[i] = answer, nil
			}
		}
		if n.world.neighbor != nil {
			answers[i], errs[i] = n.withNamesake(peers[i], answers[i])
		}
	}
	return answers, errs
}

// withNamesake combines a peer's answer, which may be nil, with that of the neighbor's node of the same name. A node
// always reaches itself and its own namesake: otherwise nothing would tell the deployments apart.
func (n *node) withNamesake(peer string, answer wire.Message) (wire.Message, error) {
	if peer == n.address {
		answer = n.answer(&wire.NodeStatusRequest{})
	}
	var statuses []*wire.NodeStatus
	if status, ok := answer.(*wire.NodeStatus); ok {
		statuses = append(statuses, status)
	}
	if peer == n.address || !n.world.loses() {
		statuses = append(statuses, n.world.namesake(peer))
	}
	if statuses == nil {
		return nil, errSilent
	}
	return bootstrap.Identify(peer, statuses)
}

func (n *node) answer(request wire.Message) wire.Message {
	req, isBootstrap := request.(*wire.BootstrapRequest)
	switch {
	case n.starting != nil:
		return n.starting // it also counts as the refusal of any other request
	case !isBootstrap:
		return n.status()
	}
	m, err := placement.Decode(req.Map)
	switch {
	case err != nil, bootstrap.CheckMap(m, n.options()) != nil, req.Activate && n.stored == nil,
		n.stored != nil && req.Node != 0 && (n.stored.Cluster != m.Cluster || n.id != req.Node):
		return &wire.BootstrapReply{Error: "refused"}
	case req.Activate:
		n.activate()
	case req.Node != 0 && n.stored == nil:
		n.id, n.stored = req.Node, m
	}
	return &wire.BootstrapReply{}
}
