package server

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
)

// CLIENT PAUSE pauses the server that its client believes in: all nodes on the plain port, and one node on the cluster
// port. A paused node holds back the commands of all its client ports.

const (
	// maxPause prevents overflows in sums of times.
	maxPause = 24 * time.Hour
	// maxPauseWait bounds how long CLIENT PAUSE waits for running writes. By then most have timed out.
	maxPauseWait = katakv.DefaultRequestTimeout
	// maxAdoptWait bounds how long a start is delayed by a node that is silent, but not suspected. It allows for
	// several queries of adoptQueryTimeout, with adoptRetry between them.
	maxAdoptWait, adoptQueryTimeout, adoptRetry = 3 * time.Second, 500 * time.Millisecond, 10 * time.Millisecond
)

// pauseAction is sent between nodes, so its values never change.
type pauseAction uint8

const (
	pauseInspect pauseAction = iota
	pauseBegin
	pauseEnd
)

// pauseQuery and pauseReport are the bodies of [activity.QueryPause].
type (
	pauseQuery struct {
		Kind   activity.QueryKind
		Action pauseAction
		Length time.Duration
		All    bool
	}
	pauseReport struct {
		// Done is false if writes are still running, and in the empty response of an older node.
		Done bool
		// Left and All describe the present pause of the cluster.
		Left time.Duration
		All  bool
	}
)

// clientPause is CLIENT PAUSE timeout [WRITE | ALL]. It replies once the running writes have ended, so that the caller
// sees no further change.
func (r *request) clientPause() {
	q, valid := parsePause(&r.Request)
	if !valid {
		return
	}
	r.obligations.endWrites()
	s, peers := r.server, r.pausePeers()
	// A node that does not answer may still accept writes. Asking first keeps a refused pause from stalling the others.
	missing := s.askToPause(peers, &pauseQuery{Action: pauseInspect}, clientQueryTimeout)
	if len(missing) > 0 {
		r.Error(katakv.Errorf(katakv.CodeClusterDown, "nothing was paused, because nodes %v do not answer or are not "+
			"upgraded: retry when they are back, or reject writes with `katakv set read-only=true`", missing))
		return
	}
	s.pauses.Begin(q.Length, q.All, !s.clustered())
	until := s.pauses.Now() + maxPauseWait
	missing = s.askToPause(peers, q, maxPauseWait+clientQueryTimeout)
	writesEnded := s.config.Clients.awaitWrites(until, r.link.transport.Sleep)
	if !writesEnded {
		missing = append(missing, r.Topology.Self)
	}
	if len(missing) > 0 {
		r.Error(katakv.Errorf(katakv.CodeUnknown,
			"the pause has begun, but nodes %v may still execute writes: retry, or send CLIENT UNPAUSE", missing))
		return
	}
	r.OK()
}

// parsePause reads the arguments of CLIENT PAUSE. If they are wrong, it writes the error.
func parsePause(r *control.Request) (q *pauseQuery, valid bool) {
	all := len(r.Args) == 3 || control.EqualFold(r.Args[3], "all")
	if len(r.Args) > 4 || !all && !control.EqualFold(r.Args[3], "write") {
		r.Fail("syntax error")
		return nil, false
	}
	millis, ok := parseTimeout(r, r.Args[2])
	if !ok {
		return nil, false
	}
	if millis > maxPause.Milliseconds() {
		r.Fail("timeout is out of range: the maximum is 24 hours")
		return nil, false
	}
	return &pauseQuery{Action: pauseBegin, Length: time.Duration(millis) * time.Millisecond, All: all}, true
}

// clientUnpause is CLIENT UNPAUSE.
func (r *request) clientUnpause() {
	r.server.pauses.End()
	missing := r.server.askToPause(r.pausePeers(), &pauseQuery{Action: pauseEnd}, clientQueryTimeout)
	if len(missing) > 0 {
		r.Error(katakv.Errorf(katakv.CodeUnknown, "the pause has ended, except on nodes %v, which do not answer or "+
			"are not upgraded: retry, or wait for its timeout", missing))
		return
	}
	r.OK()
}

// pausePeers returns the other nodes that the client's pause covers. That includes those which seem to be down, since
// other nodes may still reach them.
func (r *request) pausePeers() []katakv.NodeID {
	if r.server.clustered() {
		return nil
	}
	return r.server.config.Activity.Others()
}

// askToPause sends a query to other nodes, and returns those that have not carried it out.
func (s *Server) askToPause(peers []katakv.NodeID, q *pauseQuery, timeout time.Duration) (missing []katakv.NodeID) {
	q.Kind = activity.QueryPause
	for i, report := range activity.AskAll[pauseReport](s.ctx, s.config.Activity, peers, q, timeout) {
		if report == nil || !report.Done {
			missing = append(missing, peers[i])
		}
	}
	return missing
}

// AdoptPause makes a node that starts or joins take part in the cluster's pause, if there is one. It asks the nodes
// that seem to be up until all have answered, because messages are lost while their connections are being opened.
func (s *Server) AdoptPause() {
	ctx, cancel := context.WithTimeout(s.ctx, maxAdoptWait)
	defer cancel()
	q := &pauseQuery{Kind: activity.QueryPause, Action: pauseInspect}
	clock.Poll(ctx, adoptRetry, func() (allAnswered bool) {
		reports := activity.AskAll[pauseReport](ctx, s.config.Activity, s.clientPeers(), q, adoptQueryTimeout)
		for _, report := range reports {
			if report != nil && report.Left > 0 {
				s.pauses.Begin(report.Left, report.All, true)
				return true
			}
		}
		return !slices.Contains(reports, nil)
	})
}

// answerPause carries out another node's query.
func (all *Clients) answerPause(ctx context.Context, q pauseQuery) *pauseReport {
	report := &pauseReport{Done: true}
	switch q.Action {
	case pauseInspect:
		current := all.pauses.Current()
		if current != nil && current.Cluster {
			report.Left, report.All = current.Until-all.pauses.Now(), current.All
		}
	case pauseBegin:
		all.pauses.Begin(q.Length, q.All, true)
		sleep := func(d time.Duration, _ <-chan struct{}) bool { return clock.Sleep(ctx, d) == nil }
		report.Done = all.awaitWrites(all.pauses.Now()+maxPauseWait, sleep)
	case pauseEnd:
		all.pauses.End()
	}
	return report
}

// awaitWrites waits for the writes that have started on this node before its pause, and reports whether they have all
// ended in time. sleep is as [Transport.Sleep].
func (all *Clients) awaitWrites(until time.Duration, sleep func(time.Duration, <-chan struct{}) bool) bool {
	await := func(isWriting func() bool) (ended bool) {
		// Once the pause is over, new writes could not be told from the old ones.
		for isWriting() && all.pauses.Active() {
			if all.pauses.Now() >= until || !sleep(suspendPoll, nil) {
				return false
			}
		}
		return true
	}
	for _, s := range all.ports() {
		for _, c := range s.connections() {
			c.status.blockingCall.Load().interruptForPause()
		}
	}
	for _, s := range all.ports() {
		for _, c := range s.connections() {
			ended := await(func() bool { return c.gate.writing.Load() && !c.isBlocked() })
			if !ended {
				return false
			}
		}
	}
	return await(all.pauses.HasWrites)
}
