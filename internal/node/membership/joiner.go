package membership

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/ops/controller"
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
	// announceInterval is how long a node waits before it tries again to change its addresses in the map.
	announceInterval = time.Second
)

// errIsMember says that the node has become part of a cluster while it asked to join one.
var errIsMember = errors.New("this node belongs to a cluster by now")

// Joiner makes this node a member of a cluster, and adds other nodes that ask it.
type Joiner struct {
	ctx       context.Context
	cfg       *Config
	directory *Directory
	peers     surveyor
	single    atomic.Bool // FormAlone was called
}

// Run forms or joins the configured cluster. If the node started as a member, Run checks that it is in that cluster.
func (j *Joiner) Run(member bool) {
	switch {
	case len(j.cfg.Join) == 0:
	case member && j.listed() && bootstrap.ServesAlone(j.status()):
	case member:
		j.checkJoined()
	case j.cfg.Formation != nil:
		j.form()
	default:
		j.join()
	}
	if j.listed() {
		j.watchPeers()
	}
}

func (j *Joiner) listed() bool { return j.cfg.Formation != nil && j.cfg.Formation.Listed }

// sharesNames reports whether a name of the peer list leads to several nodes.
func (j *Joiner) sharesNames() bool {
	return j.cfg.Formation != nil && bootstrap.SharesNames(j.ctx, j.peers.within(seekTimeout), j.cfg.Join)
}

// join sends join requests to the addresses of cfg.Join in turn, until a member has added this node to its cluster.
func (j *Joiner) join() {
	told := map[string]bool{}
	for done := false; !done; {
		done = j.joinRound(told)
	}
}

// joinRound asks each address of cfg.Join once, and returns true as soon as this node is a member, is prepared, or
// stops. A permanent refusal stops it. Other errors are logged, unless they are in told already.
func (j *Joiner) joinRound(told map[string]bool) (done bool) {
	for _, address := range j.cfg.Join {
		if j.cfg.Formation != nil && address == j.cfg.Advertised.Peer && len(j.cfg.Join) > 1 {
			continue // a peer list includes this node's own address, exactly once
		}
		again, err := j.tryToJoin(j.ctx, address)
		switch {
		case err == nil, errors.Is(err, errIsMember), j.ctx.Err() != nil:
			return true
		case !again:
			j.cfg.Host.Fail(fmt.Errorf("join the cluster of %s: %w", address, err))
			return true
		case !told[err.Error()]:
			told[err.Error()] = true
			j.cfg.Logger.Warn("cannot join the cluster yet", "address", address, "error", err)
		}
		if clock.Sleep(j.ctx, joinInterval) != nil {
			return true
		}
	}
	return false
}

// tryToJoin sends one join request to the member at an address, and on success initializes and starts this node with
// the assigned id. The request carries a random token that is stored on disk, so a retry gets the same id, even after a
// crash. With an error, again says whether another attempt may succeed.
func (j *Joiner) tryToJoin(ctx context.Context, address string) (again bool, err error) {
	token, err := j.joinToken()
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	// An earlier release would admit this node, which could then not talk to it.
	status, err := askMember(ctx, j.cfg.Client, address, 0)
	if err == nil && status.FeatureLevel < katakv.MinFeatureLevel {
		return false, fmt.Errorf("it runs a program of feature level %d, and this one needs at least %d: upgrade the "+
			"cluster first", status.FeatureLevel, katakv.MinFeatureLevel)
	}
	answer, err := j.cfg.Client.Ask(ctx, address, &wire.JoinRequest{
		Token: token, Zone: j.cfg.Zone, Addresses: j.cfg.Advertised, FeatureLevel: katakv.MaxFeatureLevel,
	})
	if err != nil {
		return !errors.Is(err, transport.ErrRefused), err
	}
	reply, ok := answer.(*wire.JoinReply)
	switch {
	case !ok:
		return false, fmt.Errorf("unexpected response %T", answer)
	case reply.Error != "":
		return reply.Again, errors.New(reply.Error)
	}
	clusterMap, err := placement.Decode(reply.Map)
	if err != nil {
		return false, err
	}
	if member := clusterMap.Node(reply.Node); member == nil || member.Token != token {
		return false, fmt.Errorf("the returned cluster map assigns id %v to another node", reply.Node)
	}
	return false, j.becomeMember(reply.Node, clusterMap)
}

// joinToken returns the durable token that identifies this node's join requests. It fails with errIsMember if the node
// has become a member meanwhile.
func (j *Joiner) joinToken() (string, error) {
	j.cfg.DirLock.Lock()
	defer j.cfg.DirLock.Unlock()
	if id := j.cfg.Dir.Identity(); !id.Empty() {
		return "", errIsMember
	}
	return j.cfg.Dir.JoinToken()
}

// becomeMember initializes the data directory of a node that a cluster has admitted, and starts the node. Its engine
// starts empty: if the map has replicas here already, they are learners, which begin empty too. It returns errIsMember
// if the node has become a member by another way meanwhile.
func (j *Joiner) becomeMember(self katakv.NodeID, m *placement.Map) error {
	j.cfg.DirLock.Lock()
	defer j.cfg.DirLock.Unlock()
	if id := j.cfg.Dir.Identity(); !id.Empty() {
		return errIsMember
	}
	if err := j.initDirectory(self, m, func(*pebble.Engine) error { return nil }); err != nil {
		return err
	}
	return j.activate()
}

// FinishJoin completes, at startup, a join that a crash has interrupted between preparing the data directory and
// marking it active. A join token in the node's map entry shows that it joined an existing cluster. A node that was
// prepared for a new cluster has no token, and must wait until it is activated, because other nodes may not have
// prepared.
func (j *Joiner) FinishJoin() error {
	id := j.cfg.Dir.Identity()
	if id.Stage != datadir.Prepared {
		return nil
	}
	m, err := j.cfg.Dir.Map()
	if err != nil || m == nil {
		return err
	}
	if self := m.Node(id.Node); self == nil || self.Token == "" {
		return nil
	}
	id.Stage = datadir.Active
	return j.cfg.Dir.SetIdentity(id)
}

// checkJoined stops a member if --join names a node of another cluster: directories or addresses were mixed up. It is
// no error if no node answers there: operators use the same command line for the first start and all later ones.
// identify also records where the members of its own cluster are.
func (j *Joiner) checkJoined() {
	id := j.cfg.Dir.Identity()
	for _, address := range j.cfg.Join {
		ctx, cancel := context.WithTimeout(j.ctx, seekTimeout)
		status, err := j.directory.identify(ctx, address)
		cancel()
		if err != nil || j.listed() && (status.Starting != "" || bootstrap.ServesAlone(status)) {
			continue // in a conflict, that node stops
		}
		if status.Active && status.Cluster != id.Cluster {
			if j.sharesNames() { // that node belongs to another deployment
				continue
			}
			j.cfg.Host.Fail(fmt.Errorf("data directory %s belongs to node %v of cluster %v, but the node at %s "+
				"belongs to cluster %v: join with an empty directory, or remove --join",
				j.cfg.Dir.Path(), id.Node, id.Cluster, address, status.Cluster))
			return
		}
	}
}

// acceptJoin handles another node's request to join: it adds the node to the cluster map, and returns its id and the
// map. A retry with the same token gets the same id. A member with the same peer address is declared dead first, or
// the request is refused. A request without a token is from a member that cannot find the others: it only gets their
// addresses.
func (j *Joiner) acceptJoin(req *wire.JoinRequest) *wire.JoinReply {
	m := j.cfg.Host.Topology().Map
	if m == nil {
		return &wire.JoinReply{
			Error: "that node is not part of a cluster yet",
			Again: true,
		}
	}
	if req.Token == "" {
		return &wire.JoinReply{Map: j.directory.mapWithKnownAddresses(m).Encode()}
	}
	changes, err := controller.PlanJoin(m, j.cfg.Reactor.Liveness(m), &placement.AddNode{
		Token: req.Token, Zone: req.Zone, Weight: int(req.Weight), Addresses: req.Addresses,
		FeatureLevel: req.FeatureLevel,
	})
	ctx, cancel := context.WithTimeout(j.ctx, joinTimeout)
	defer cancel()
	for ; err == nil && len(changes) > 0; changes = changes[1:] {
		err = j.cfg.Change(ctx, changes[0])
	}
	if err != nil {
		coded, ok := errors.AsType[*katakv.Error](err)
		return &wire.JoinReply{Error: err.Error(), Again: !ok || coded.Code != katakv.CodeInvalid}
	}
	m = j.cfg.Host.Topology().Map
	added := m.NodeByToken(req.Token)
	if added == nil {
		return &wire.JoinReply{Error: "the member has not received the new cluster map yet", Again: true}
	}
	return &wire.JoinReply{Node: added.ID, Map: m.Encode()}
}

// Announce updates this node's entry in the cluster map with its current addresses, zone and supported feature level,
// which may have changed with a restart. It retries until the entry matches, the node is removed, or it stops. A
// Sentinel address can be stored only from the minimum feature level on, so Announce also waits for that level.
func (j *Joiner) Announce() {
	refused := false
	for {
		t := j.cfg.Host.Topology()
		self, update := t.Map.Node(t.Self), placement.UpdateNode{
			ID: t.Self, Zone: j.cfg.Zone, Addresses: j.cfg.Advertised, FeatureLevel: katakv.MaxFeatureLevel,
		}
		update.Sentinel = j.cfg.Sentinel
		if self != nil && t.Map.BelowMinLevel() {
			update.Sentinel = self.Sentinel
		}
		var err error
		switch {
		case self == nil:
			return
		case update.Changes(*self):
			err = j.cfg.Change(j.ctx, placement.Change{UpdateNode: &update})
		case self.Sentinel == j.cfg.Sentinel: // otherwise the feature level has yet to rise
			return
		}
		if coded, ok := errors.AsType[*katakv.Error](err); ok && coded.Code == katakv.CodeInvalid && !refused {
			refused = true // other errors end once there is a majority
			j.cfg.Logger.Warn("the cluster rejected this node's new addresses, so clients get the old ones: fix them",
				"error", err)
		}
		if clock.Sleep(j.ctx, announceInterval) != nil {
			return
		}
	}
}
