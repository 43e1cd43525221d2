package server

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
)

const (
	// idsPerNode is the size of a node's range of client ids. Half of it lasts for a year at 15,000 connections a
	// second. The ids of the first 9,000 nodes are below 2^53, and so exact in JavaScript.
	idsPerNode = 1_000_000_000_000
	// clientQueryTimeout is how long a CLIENT command waits for other nodes. It is below the read timeouts of common
	// clients.
	clientQueryTimeout = time.Second
	// maxKillWait bounds how long CLIENT KILL waits for running commands, so that an asking node gets its report.
	maxKillWait = clientQueryTimeout / 2
)

// Clients gives ids to the connections of a node's Redis ports, and lets all nodes find and pause them.
type Clients struct {
	// idOffset is where this process begins in the node's range. It is random, so that an id from before a restart does
	// not name another client, and so that nodes which have no id yet do not collide.
	idOffset uint64
	pauses   *dispatch.Pauses

	mu struct {
		sync.Mutex
		ports  []*Server
		lastID uint64
	}
}

// NewClients returns the Clients of a node. Call it before the node receives messages.
func NewClients(peers *activity.Hub, pauses *dispatch.Pauses) *Clients {
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails
	all := &Clients{idOffset: binary.LittleEndian.Uint64(random[:]) % (idsPerNode / 2), pauses: pauses}
	activity.Handle(peers, activity.QueryClients, func(_ context.Context, q clientQuery) *clientReport {
		return all.execute(&q, nil)
	})
	activity.Handle(peers, activity.QueryPause, all.answerPause)
	pubsub.ReceiveRedirects(peers, all.find)
	return all
}

func (all *Clients) addPort(s *Server) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.mu.ports = append(slices.Clip(all.mu.ports), s)
}

func (all *Clients) ports() []*Server {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.mu.ports
}

// newID returns a client id that is unique in the cluster, and greater than the earlier ones of this process. A lone
// node counts from 1, as Redis does. Its ids stay unique when others join, because those never were alone.
func (all *Clients) newID(t *router.Topology) uint64 {
	floor := uint64(t.Self)*idsPerNode + all.idOffset
	if t.Map != nil && len(t.Map.Nodes) == 1 {
		floor = 0
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.mu.lastID = max(all.mu.lastID, floor) + 1
	return all.mu.lastID
}

// find returns the pub/sub state of this node's connection with an id, or nil.
func (all *Clients) find(id uint64) *pubsub.Client {
	for _, s := range all.ports() {
		if c := s.connection(id); c != nil {
			return c.push
		}
	}
	return nil
}

// clientAction is what a CLIENT command does to connections. It is sent between nodes, so its values never change.
type clientAction uint8

const (
	actionFind clientAction = iota
	actionList
	actionKill
	actionUnblock
	actionUnblockWithError
)

// clientQuery and clientReport are the bodies of [activity.QueryClients].
type (
	clientQuery struct {
		Kind   activity.QueryKind
		Action clientAction
		Filter clientFilter
		// Clustered selects the port, unless BothPorts is set or the filter has ids.
		Clustered, BothPorts bool
	}
	clientReport struct {
		// Matched counts the connections that pass the filter, and Affected those that were closed or unblocked.
		Matched, Affected int
		// Lines are those of CLIENT LIST.
		Lines []byte
	}
)

// execute applies a query to the connections of this node. asker is the request for it, or nil if that is on another
// node.
func (all *Clients) execute(q *clientQuery, asker *request) *clientReport {
	report := new(clientReport)
	for _, s := range all.ports() {
		coversPort := q.BothPorts || q.Filter.IDs != nil || s.clustered() == q.Clustered
		if !coversPort {
			continue
		}
		now := s.config.Now()
		for _, c := range q.Filter.selectFrom(s) {
			report.Matched++
			if q.Action == actionList {
				report.Lines = append(append(report.Lines, c.status.Describe(now)...), '\n')
			} else if q.applyTo(c, asker) {
				report.Affected++
			}
		}
	}
	if q.Action == actionKill && report.Affected > 0 {
		all.awaitKilled()
	}
	return report
}

// awaitKilled waits until killed connections can no longer change data, for at most maxKillWait for each port.
func (all *Clients) awaitKilled() {
	mayChangeData := func(c *conn) bool { return c.link.killed.Load() && (c.gate.writing.Load() || c.isBlocked()) }
	for _, s := range all.ports() {
		s.awaitConnections(maxKillWait, s.sleep, mayChangeData)
	}
}

// applyTo closes or unblocks a connection, and reports whether that had an effect. The asker's own connection closes
// after the reply.
func (q *clientQuery) applyTo(c *conn, asker *request) bool {
	switch q.Action {
	case actionKill:
		if asker == nil || &c.status != asker.status {
			return c.link.kill()
		}
		if !q.Filter.SkipMe {
			asker.sequencer.End()
		}
		return !q.Filter.SkipMe
	case actionUnblock, actionUnblockWithError:
		return c.status.blockingCall.Load().unblock(q.Action == actionUnblockWithError)
	}
	return false
}

// onClients executes a CLIENT command on the nodes that it covers, and sums their reports. The plain port stands for
// one server, and so covers both ports of all nodes. Nodes that seem to be down are left out. silent are the others
// that have not answered, unless all connections that the filter names were found.
func (r *request) onClients(action clientAction, f *clientFilter) (sum *clientReport, silent []katakv.NodeID) {
	s := r.server
	q := &clientQuery{
		Kind: activity.QueryClients, Action: action, Filter: *f, Clustered: s.clustered(), BothPorts: !s.clustered(),
	}
	sum = new(clientReport)
	if f.Node == 0 || f.Node == r.Topology.Self {
		sum = s.config.Clients.execute(q, r)
	}
	var peers []katakv.NodeID
	someAreElsewhere := sum.Matched < f.named()
	coversCluster := f.named() == 0 && !s.clustered()
	switch {
	case f.Node != 0:
		peers = slices.DeleteFunc(s.clientPeers(), func(id katakv.NodeID) bool { return id != f.Node })
	case someAreElsewhere || coversCluster:
		peers = s.clientPeers()
	}
	for i, theirs := range activity.AskAll[clientReport](s.ctx, s.config.Activity, peers, q, clientQueryTimeout) {
		if theirs == nil {
			silent = append(silent, peers[i])
			continue
		}
		sum.Matched += theirs.Matched
		sum.Affected += theirs.Affected
		sum.Lines = append(sum.Lines, theirs.Lines...)
	}
	foundAll := f.named() > 0 && sum.Matched >= f.named()
	if foundAll {
		return sum, nil
	}
	return sum, silent
}

// changeClients kills or unblocks connections, and returns how many. If a node has not answered, its clients may go on
// as before. changeClients then writes an error, and returns false.
func (r *request) changeClients(action clientAction, f *clientFilter) (affected int, ok bool) {
	sum, silent := r.onClients(action, f)
	if len(silent) > 0 {
		r.Error(katakv.Errorf(katakv.CodeUnknown,
			"nodes %v have not answered, so their clients may be unaffected: retry", silent))
	}
	return sum.Affected, len(silent) == 0
}

// clientPeers returns the other nodes that seem to be up.
func (s *Server) clientPeers() (ids []katakv.NodeID) {
	ids = s.config.Activity.Others()
	if len(ids) == 0 {
		return nil
	}
	for _, peer := range s.config.Backend.Peers() {
		if peer.Suspected {
			ids = slices.DeleteFunc(ids, func(id katakv.NodeID) bool { return id == peer.Node })
		}
	}
	return ids
}

// locateClient returns the other node that has the client with an id, or zero.
func (s *Server) locateClient(id uint64) katakv.NodeID {
	q := &clientQuery{Kind: activity.QueryClients, Action: actionFind, Filter: clientFilter{IDs: clientIDs{id: true}}}
	peers := s.clientPeers()
	for i, report := range activity.AskAll[clientReport](s.ctx, s.config.Activity, peers, q, clientQueryTimeout) {
		if report != nil && report.Matched > 0 {
			return peers[i]
		}
	}
	return 0
}
