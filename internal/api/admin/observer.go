package admin

import (
	"net/http"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/events"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/node/router"
)

// The cluster is observed about once a second. An observation visits every shard, so large clusters pause longer.
const (
	observePause         = time.Second
	observePausePerShard = time.Millisecond
)

// observer keeps what needs a memory of earlier states: the start times of problems, and the event log.
type observer struct {
	backend Backend
	planner movePlanner

	mu struct {
		sync.Mutex
		tracker problems.Tracker
		events  events.Log
	}
}

// run periodically examines the cluster for problems and events, until stopping closes. Without it, they would be
// noticed only when a client requests them, and their times would be wrong. The interval grows with the number of
// shards, and gate lengthens it while the node is idle.
func (o *observer) run(stopping <-chan struct{}, gate *doze.Gate) {
	for pause := observePause; gate.Sleep(stopping, pause); {
		t := o.backend.Topology()
		if t.Map != nil {
			view := o.view(t)
			o.mu.Lock()
			o.mu.events.Observe(events.Observation{
				Time: clock.Wall(), Self: t.Self, Map: t.Map, Leaders: t.Leaders, Problems: view.Problems,
			})
			o.mu.Unlock()
		}
		pause = observePause + time.Duration(len(t.Leaders))*observePausePerShard
	}
}

// view describes the cluster for /v1/cluster and /v1/watch, with its problems. The tracker remembers when each
// problem was first seen, sets its start time, and omits it during its grace period. t must have a cluster map.
func (o *observer) view(t *router.Topology) adminapi.ClusterView {
	survey := o.backend.Survey()
	view, now := newView(o.backend, t, &survey), clock.Wall()
	o.planner.addMoves(&view, t.Map, &survey)
	found := view.FindProblems(now)
	o.mu.Lock()
	defer o.mu.Unlock()
	view.Problems = o.mu.tracker.Observe(now, found)
	return view
}

// serveEvents serves /v1/events: the cluster events that this node has observed, such as elections and moves, newest
// first.
func (o *observer) serveEvents(w http.ResponseWriter, _ *http.Request) {
	o.mu.Lock()
	recent := o.mu.events.Recent()
	o.mu.Unlock()
	writeJSON(w, http.StatusOK, struct {
		Events []events.Event `json:"events"`
	}{recent})
}
