package backupsource

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
)

// A snapshot needs a quorum, so members that stop together wait for each other's final snapshots. The limits of all
// waits add up to less than the 10 s after which Docker kills a container.
const (
	// signalSpread is how far apart the signals of one `docker compose down` arrive.
	signalSpread = 300 * time.Millisecond
	// closeTimeout is how long a node waits for others to close their client ports, so that it saves their last writes.
	closeTimeout = time.Second
	// lingerTimeout is how long a node stays for the snapshots of others, once its own is complete.
	lingerTimeout = 4 * time.Second
	// phaseTimeout is how long a node may take to tell its phase, and phaseInterval how often it is asked.
	phaseTimeout, phaseInterval = 500 * time.Millisecond, 20 * time.Millisecond
)

// The phases of a node. They are sent between nodes, so their values never change.
const (
	phaseServing uint32 = iota
	phaseSaving
	phaseDone
)

// phaseQuery and phaseReply are the bodies of an [activity.QueryStopPhase].
type (
	phaseQuery struct{ Kind activity.QueryKind }
	phaseReply struct{ Phase uint32 }
)

func (s *Service) tellPhase(context.Context, phaseQuery) *phaseReply {
	return &phaseReply{Phase: s.phase.Load()}
}

// StopTogether calls save, which takes the final snapshot of a member whose client ports have closed. Before, it lets
// the other stopping nodes close theirs. Afterwards, it keeps their quorum while they save. stopping returns those
// nodes.
func (s *Service) StopTogether(stopping func() []katakv.NodeID, save func()) {
	s.phase.Store(phaseSaving)
	clock.SleepUnless(s.ctx.Done(), signalSpread)
	s.awaitPhase(stopping, phaseSaving, closeTimeout)
	save()
	s.phase.Store(phaseDone)
	s.awaitPhase(stopping, phaseDone, lingerTimeout)
}

// awaitPhase waits until each stopping node has reached a phase or does not answer.
func (s *Service) awaitPhase(stopping func() []katakv.NodeID, phase uint32, timeout time.Duration) {
	t := s.cfg.Host.Topology()
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	reached := map[katakv.NodeID]bool{t.Self: true}
	behind := func(node katakv.NodeID) bool {
		if !reached[node] {
			q := phaseQuery{Kind: activity.QueryStopPhase}
			reply := activity.Ask[phaseReply](ctx, s.cfg.Peers, node, q, phaseTimeout)
			reached[node] = reply == nil || reply.Phase >= phase
		}
		return !reached[node]
	}
	clock.Poll(ctx, phaseInterval, func() bool { return !slices.ContainsFunc(stopping(), behind) })
}
