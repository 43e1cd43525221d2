package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

// A cluster is created in two steps, so that a node whose disk was wiped can never return under its old id and vote a
// second time:
//
//	prepare    every node writes its place in the map to its disk; none takes part yet
//	activate   every node learns that all have prepared, and takes part from now on
//
// Each step can be repeated. If any node is active, every node had prepared. An empty node among them has lost its
// disk, and the program that creates clusters must refuse to prepare it again (internal/ops/bootstrap does).

// Admin answers the requests on the peer port that do not need cluster membership: a status query, a step of cluster
// creation, or a request to join. The transport calls it.
func (j *Joiner) Admin(request wire.Message) wire.Message {
	switch req := request.(type) {
	case *wire.NodeStatusRequest:
		return j.status()
	case *wire.BootstrapRequest:
		reply := &wire.BootstrapReply{}
		if err := j.bootstrap(req); err != nil {
			reply.Error = err.Error()
		}
		return reply
	case *wire.JoinRequest:
		return j.acceptJoin(req)
	default:
		return &wire.AdminError{Error: fmt.Sprintf("unsupported admin request %T", request)}
	}
}

// status describes this node for cluster creation and peer discovery: its identity, addresses, version, and the cluster
// map on its disk, if there is one.
func (j *Joiner) status() *wire.NodeStatus {
	j.cfg.DirLock.Lock()
	defer j.cfg.DirLock.Unlock()
	id := j.cfg.Dir.Identity()
	m, _ := j.cfg.Dir.Map() // the status then has none
	s := statusOf(&id, m)
	s.Zone, s.Addresses, s.Version = j.cfg.Zone, j.cfg.Advertised, j.cfg.Version
	if id.Empty() && j.cfg.Formation != nil {
		s.Snapshot = j.cfg.Formation.Snapshot
	}
	return s
}

// statusOf returns the part of a status that follows from the data directory.
func statusOf(id *datadir.Identity, m *placement.Map) *wire.NodeStatus {
	s := &wire.NodeStatus{
		Cluster: id.Cluster, Node: id.Node, Empty: id.Empty(), Active: id.Active(),
		FeatureLevel: katakv.MaxFeatureLevel, Process: processName,
	}
	if m != nil {
		s.Map = m.Encode()
	}
	return s
}

// bootstrap executes one step of cluster creation on this node. Prepare writes the node's identity and initial state to
// its empty data directory. Activate, which follows once all nodes have prepared, starts it. A repeated step succeeds
// without effect. A request without a node id only checks the map.
func (j *Joiner) bootstrap(req *wire.BootstrapRequest) error {
	clusterMap, err := placement.Decode(req.Map)
	if err != nil {
		return fmt.Errorf("decode the cluster map: %w", err)
	}
	if req.Node == 0 {
		return j.checkNewMap(clusterMap)
	}
	if clusterMap.Node(req.Node) == nil {
		return fmt.Errorf("the cluster map has no node %v", req.Node)
	}
	j.cfg.DirLock.Lock()
	defer j.cfg.DirLock.Unlock()
	id := j.cfg.Dir.Identity()
	switch {
	case !id.Empty() && (id.Cluster != clusterMap.Cluster || id.Node != req.Node):
		return fmt.Errorf(
			"this node is %v of cluster %v already: give the new cluster a node with an empty data directory",
			id.Node, id.Cluster)
	// The node may have lost its disk since it prepared. It must not return under its old id and vote again.
	case req.Activate && id.Empty():
		return errors.New("this node has not prepared: its data directory is empty")
	case req.Activate && id.Active(), !req.Activate && !id.Empty():
		return nil
	case req.Activate:
		return j.activate()
	default:
		return j.prepare(req.Node, clusterMap)
	}
}

// checkNewMap returns an error if this node is configured to form a different cluster.
func (j *Joiner) checkNewMap(m *placement.Map) error {
	if j.cfg.Formation == nil {
		return nil
	}
	return bootstrap.CheckMap(m, *j.cfg.Formation)
}

// prepare writes the initial state of every replica that the map places on this node.
func (j *Joiner) prepare(self katakv.NodeID, m *placement.Map) error {
	if err := j.checkNewMap(m); err != nil {
		return err
	}
	return j.initDirectory(self, m, func(e *pebble.Engine) error { return inventory.WriteInitialState(e, self, m) })
}

// initDirectory initializes the empty data directory as that of member self of the cluster with map m, in the stage
// Prepared. fill writes the first contents of the new state engine. The identity is written last: until then the
// directory counts as empty, also after a crash.
func (j *Joiner) initDirectory(self katakv.NodeID, m *placement.Map, fill func(*pebble.Engine) error) error {
	id := datadir.Identity{
		Cluster: m.Cluster, Node: self, Cores: 1, Stage: datadir.Prepared, AutoMemory: true, Single: j.single.Load(),
	}
	if err := j.cfg.Dir.Prepare(id); err != nil {
		return err
	}
	e, err := pebble.Open(j.cfg.Dir.StatePath(), pebble.Options{Logger: j.cfg.Logger})
	if err != nil {
		return fmt.Errorf("create the state engine: %w", err)
	}
	err = fill(e)
	if err = errors.Join(err, e.Close()); err != nil {
		return err
	}
	if err := j.cfg.Dir.SetMap(m); err != nil {
		return err
	}
	return j.cfg.Dir.SetIdentity(id)
}

// activate marks the prepared node as active, and starts its backend. In a new cluster, all nodes must have prepared
// before; a node that joins a cluster need not wait for others. The caller holds DirLock.
func (j *Joiner) activate() error {
	id := j.cfg.Dir.Identity()
	id.Stage = datadir.Active
	if err := j.cfg.Dir.SetIdentity(id); err != nil {
		return err
	}
	if err := j.cfg.Host.Activate(); err != nil {
		return err
	}
	j.cfg.Logger.Info("this node is part of a cluster now", "cluster", id.Cluster.String(), "node", id.Node)
	return nil
}

// FormAlone creates a cluster of only this node, or finishes an interrupted attempt. It makes no connection, so the
// node's certificate need not match its peer address.
func (j *Joiner) FormAlone(options bootstrap.Options) error {
	// The data directory's identity will record that the cluster was created by 'katakv serve --single'.
	j.single.Store(true)
	options.Peers = []string{j.cfg.Advertised.Peer}
	askSelf := func(_ context.Context, _ []string, requests []wire.Message) (answers []wire.Message, errs []error) {
		for _, request := range requests {
			answers = append(answers, j.Admin(request))
		}
		return answers, make([]error, len(requests))
	}
	_, err := bootstrap.Create(j.ctx, askSelf, options)
	return err
}

// formLogInterval is how often a node logs why it has no cluster yet.
const formLogInterval = 10 * time.Second

// form creates or joins the cluster of the configured peer list, without an operator. In each round [bootstrap.Former]
// queries the peers and decides what this node does next. form returns once the node is a member or stops, and
// meanwhile logs every formLogInterval what it waits for.
func (j *Joiner) form() {
	former, err := bootstrap.NewFormer(j.cfg.Advertised.Peer, *j.cfg.Formation)
	if err != nil {
		j.cfg.Host.Fail(err)
		return
	}
	waits, told := waitLog{logger: j.cfg.Logger}, map[string]bool{}
	for {
		own := j.status()
		action, reason := former.Step(j.ctx, j.peers.within(joinTimeout), own)
		switch action {
		case bootstrap.Done:
			return
		case bootstrap.Join:
			// Each round follows a survey, because a name may meanwhile lead to another deployment.
			j.joinRound(told)
			if j.cfg.Host.Failing() {
				return
			}
		case bootstrap.Activate:
			reason = j.bootstrap(&wire.BootstrapRequest{Node: own.Node, Map: own.Map, Activate: true})
		}
		if reason != nil && j.ctx.Err() == nil {
			waits.report(reason)
		}
		if clock.Sleep(j.ctx, joinInterval) != nil {
			return
		}
	}
}

// waitLog logs why a node has no cluster yet, at most every formLogInterval.
type waitLog struct {
	logger *slog.Logger
	next   time.Duration
}

func (w *waitLog) report(reason error) {
	if now := clock.Monotonic(); now >= w.next {
		w.next = now + formLogInterval
		w.logger.Warn("waiting to form or join a cluster", "reason", reason)
	}
}
