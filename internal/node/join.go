package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// A node joins a cluster in three steps. Each can be repeated:
//
//	token    the node makes a random token and stores it on its disk
//	ask      a member adds it to the cluster map, once for each token, and answers with its id and the map
//	begin    the node writes both to its disk and takes part, without replicas; placement gives it its share
//
// After a crash before both are written, the node asks again and gets the same answer. After a later one it takes part
// as soon as it starts. With an emptied directory it asks with another token and becomes another node, since it has
// forgotten how it voted.

const (
	// joinInterval is how long a node waits before it asks again to join.
	joinInterval = 500 * time.Millisecond
	// joinTimeout limits one request to join: the member must change the map and learn the new one.
	joinTimeout = 15 * time.Second
)

// errOutdated says that the node has become part of a cluster while it asked to join one.
var errOutdated = errors.New("this node belongs to a cluster by now")

// join asks the addresses of cfg.Join in turn until a member has added this node, or refuses for good.
func (n *Node) join() {
	told := map[string]bool{}
	for turn := 0; ; turn++ {
		address := n.cfg.Join[turn%len(n.cfg.Join)]
		if n.cfg.Formation != nil && address == n.cfg.Advertised.Peer && len(n.cfg.Join) > 1 {
			continue // a peer list has this node, exactly once
		}
		again, err := n.tryToJoin(n.ctx, address)
		switch {
		case err == nil, errors.Is(err, errOutdated), n.ctx.Err() != nil:
			return
		case !again:
			n.fail(fmt.Errorf("join the cluster of %s: %w", address, err))
			return
		case !told[err.Error()]:
			told[err.Error()] = true
			n.cfg.Logger.Warn("cannot join the cluster yet", "address", address, "error", err)
		}
		if clock.Sleep(n.ctx, joinInterval) != nil {
			return
		}
	}
}

// tryToJoin asks one member once. With an error, again says whether another attempt may succeed.
func (n *Node) tryToJoin(ctx context.Context, address string) (again bool, err error) {
	token, err := n.joinToken()
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	answer, err := n.cfg.Dial.Ask(ctx, address, &wire.JoinRequest{
		Token: token, Zone: n.cfg.Zone, Addresses: n.cfg.Advertised, FeatureLevel: katakv.MaxFeatureLevel,
	})
	if err != nil {
		return !errors.Is(err, transport.ErrRefused), err
	}
	reply, ok := answer.(*wire.JoinReply)
	switch {
	case !ok:
		return false, fmt.Errorf("it answered %T", answer)
	case reply.Error != "":
		return reply.Again, errors.New(reply.Error)
	}
	clusterMap, err := placement.Decode(reply.Map)
	if err != nil {
		return false, err
	}
	if member := clusterMap.Node(reply.Node); member == nil || member.Token != token {
		return false, fmt.Errorf("it answered with a map in which node %v is another one", reply.Node)
	}
	return false, n.becomeMember(reply.Node, clusterMap)
}

func (n *Node) joinToken() (string, error) {
	n.bootstrapMu.Lock()
	defer n.bootstrapMu.Unlock()
	if id := n.dir.Identity(); !id.Empty() {
		return "", errOutdated
	}
	return n.dir.JoinToken()
}

// becomeMember makes this node a member without replicas. If the map has replicas here already, they are learners,
// which begin empty too.
func (n *Node) becomeMember(self katakv.NodeID, m *placement.Map) error {
	n.bootstrapMu.Lock()
	defer n.bootstrapMu.Unlock()
	if id := n.dir.Identity(); !id.Empty() {
		return errOutdated
	}
	id := datadir.Identity{Cluster: m.Cluster, Node: self, Cores: 1, Stage: datadir.Prepared, Sized: true}
	if err := n.found(id, m, func(*pebble.Engine) error { return nil }); err != nil {
		return err
	}
	return n.activate()
}

// finishJoin marks a node as active that stopped while becomeMember ran. Its token in the map says that it joined. A
// node that was prepared for a new cluster has none, and must wait until it is activated: others may not have prepared.
func (n *Node) finishJoin() error {
	id := n.dir.Identity()
	if id.Stage != datadir.Prepared {
		return nil
	}
	m, err := n.dir.Map()
	if err != nil || m == nil {
		return err
	}
	if self := m.Node(id.Node); self == nil || self.Token == "" {
		return nil
	}
	id.Stage = datadir.Active
	return n.dir.SetIdentity(id)
}

// checkJoined stops a member if --join names a node of another cluster: directories or addresses were mixed up. It is
// no error if no node answers there: operators use the same command line for the first start and all later ones.
// identify also records where the members of its own cluster are.
func (n *Node) checkJoined() {
	id := n.dir.Identity()
	for _, address := range n.cfg.Join {
		ctx, cancel := context.WithTimeout(n.ctx, seekTimeout)
		status, err := n.identify(ctx, address)
		cancel()
		if err == nil && status.Active && status.Cluster != id.Cluster {
			n.fail(fmt.Errorf(
				"data directory %s is that of node %v of cluster %v, and the node at %s belongs to cluster %v: join "+
					"it with an empty directory, or leave --join out",
				n.dir.Path(), id.Node, id.Cluster, address, status.Cluster))
			return
		}
	}
}

// acceptJoin adds a node to the cluster, and returns its id and the map. A request without a token is from a member
// that cannot find the others: it only gets their addresses.
func (n *Node) acceptJoin(req *wire.JoinRequest) *wire.JoinReply {
	m := n.Topology().Map
	if m == nil {
		return &wire.JoinReply{
			Error: "that node is not part of a cluster yet",
			Again: true,
		}
	}
	if req.Token == "" {
		return &wire.JoinReply{Map: n.mapWithKnownAddresses(m).Encode()}
	}
	if other := occupied(m, req); other != nil {
		return &wire.JoinReply{Again: true, Error: fmt.Sprintf(
			"node %v of the cluster has the same peer address: if its data is lost, "+
				"run 'katakv dead %v', or wait until it is declared dead; "+
				"if a majority of the nodes has lost its data, use 'katakv recover'", other.ID, other.ID)}
	}
	ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
	defer cancel()
	err := n.Change(ctx, placement.Change{AddNode: &placement.AddNode{
		Token: req.Token, Zone: req.Zone, Weight: int(req.Weight), Addresses: req.Addresses,
		FeatureLevel: req.FeatureLevel,
	}})
	if err != nil {
		var coded *katakv.Error
		invalid := errors.As(err, &coded) && coded.Code == katakv.CodeInvalid
		return &wire.JoinReply{Error: err.Error(), Again: !invalid}
	}
	m = n.Topology().Map
	added := m.NodeByToken(req.Token)
	if added == nil {
		return &wire.JoinReply{Error: "this node has not heard of the new map yet", Again: true}
	}
	return &wire.JoinReply{Node: added.ID, Map: m.Encode()}
}

// occupied returns a node that has the peer address of the request under another token, unless it is dead; nil: there
// is none.
func occupied(m *placement.Map, req *wire.JoinRequest) *placement.Node {
	for i := range m.Nodes {
		if n := &m.Nodes[i]; n.Addresses.Peer == req.Addresses.Peer &&
			n.State != placement.NodeDead && n.Token != req.Token {
			return n
		}
	}
	return nil
}
