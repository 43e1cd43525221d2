package node

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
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

// Admin answers an administrator's request. transport calls it.
func (n *Node) Admin(request wire.Message) wire.Message {
	switch req := request.(type) {
	case *wire.NodeStatusRequest:
		return n.status()
	case *wire.BootstrapRequest:
		reply := &wire.BootstrapReply{}
		if err := n.bootstrap(req); err != nil {
			reply.Error = err.Error()
		}
		return reply
	case *wire.JoinRequest:
		return n.acceptJoin(req)
	default:
		return &wire.AdminError{Error: fmt.Sprintf("%T is not a request that administrators make", request)}
	}
}

func (n *Node) status() *wire.NodeStatus {
	n.bootstrapMu.Lock()
	defer n.bootstrapMu.Unlock()
	id := n.dir.Identity()
	s := &wire.NodeStatus{
		Cluster: id.Cluster, Node: id.Node, Empty: id.Empty(), Active: id.Active(),
		Zone: n.cfg.Zone, Addresses: n.cfg.Advertised, Version: n.cfg.Version,
		FeatureLevel: katakv.MaxFeatureLevel,
	}
	if m, err := n.dir.Map(); err == nil && m != nil {
		s.Map = m.Encode()
	}
	return s
}

func (n *Node) bootstrap(req *wire.BootstrapRequest) error {
	clusterMap, err := placement.Decode(req.Map)
	if err != nil {
		return fmt.Errorf("decode the cluster map: %w", err)
	}
	if req.Node == 0 {
		return n.checkNewMap(clusterMap)
	}
	if clusterMap.Node(req.Node) == nil {
		return fmt.Errorf("the cluster map has no node %v", req.Node)
	}
	n.bootstrapMu.Lock()
	defer n.bootstrapMu.Unlock()
	id := n.dir.Identity()
	switch {
	case !id.Empty() && (id.Cluster != clusterMap.Cluster || id.Node != req.Node):
		return fmt.Errorf(
			"this node is %v of cluster %v already: give the new cluster a node with an empty data directory",
			id.Node, id.Cluster)
	case req.Activate && id.Empty():
		return errors.New("this node has not prepared: its data directory is empty")
	case req.Activate && id.Active(), !req.Activate && !id.Empty():
		return nil
	case req.Activate:
		return n.activate()
	default:
		return n.prepare(req.Node, clusterMap)
	}
}

// checkNewMap returns an error if this node is configured to form a different cluster.
func (n *Node) checkNewMap(m *placement.Map) error {
	if n.cfg.Formation == nil {
		return nil
	}
	return bootstrap.CheckMap(m, *n.cfg.Formation)
}

// prepare writes the initial state of every replica that the map places on this node.
func (n *Node) prepare(self katakv.NodeID, m *placement.Map) error {
	if err := n.checkNewMap(m); err != nil {
		return err
	}
	id := datadir.Identity{Cluster: m.Cluster, Node: self, Cores: 1, Stage: datadir.Prepared, Sized: true}
	return n.found(id, m, func(e *pebble.Engine) error { return inventory.WriteInitialState(e, self, m) })
}

// found turns the empty data directory into that of a member; fill writes the first contents of the new state engine.
// The identity is written last: until then the directory counts as empty, also after a crash.
func (n *Node) found(id datadir.Identity, m *placement.Map, fill func(*pebble.Engine) error) error {
	if err := n.dir.Prepare(id); err != nil {
		return err
	}
	e, err := pebble.Open(n.dir.StatePath(), pebble.Options{Logger: n.cfg.Logger})
	if err != nil {
		return fmt.Errorf("create the state engine: %w", err)
	}
	err = fill(e)
	if err = errors.Join(err, e.Close()); err != nil {
		return err
	}
	if err := n.dir.SetMap(m); err != nil {
		return err
	}
	return n.dir.SetIdentity(id)
}

// activate marks the prepared node as active, and starts its backend. In a new cluster, all nodes must have prepared
// before; a node that joins a cluster need not wait for others. The caller holds bootstrapMu.
func (n *Node) activate() error {
	id := n.dir.Identity()
	id.Stage = datadir.Active
	if err := n.dir.SetIdentity(id); err != nil {
		return err
	}
	if err := n.markIfUntrustworthy(n.assemble()); err != nil {
		n.fail(err)
		return err
	}
	n.launch(n.backend.Load())
	n.cfg.Logger.Info("this node is part of a cluster now", "cluster", id.Cluster.String(), "node", id.Node)
	return nil
}
