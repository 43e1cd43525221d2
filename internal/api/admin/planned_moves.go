package admin

import (
	"reflect"
	"sync/atomic"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
)

// maxListedMoves is how many planned moves, and how many waiting ones, the status lists. The others are only counted.
const maxListedMoves = 100

// movePlanner predicts the controller's moves for the status. It plans again only if its inputs have changed.
type movePlanner struct {
	last atomic.Pointer[plannedMoves]
}

// plannedMoves are the moves that follow from a cluster map and from measurements.
type plannedMoves struct {
	clusterMap   *placement.Map
	measurements *placement.Measurements
	placement.MovePlan
}

// addMoves completes a view with the moves that run, are planned, or wait for space.
func (p *movePlanner) addMoves(view *adminapi.ClusterView, m *placement.Map, survey *usage.Survey) {
	plan, ms := p.last.Load(), &survey.Placement
	if plan == nil || plan.clusterMap != m || !reflect.DeepEqual(plan.measurements, ms) { // a map is immutable
		forecast := ms.Forecast(m, m)
		plan = &plannedMoves{m, ms, placement.PlanMoves(m, forecast)}
		plan.Moves = append(placement.PlanRebuilds(m, forecast), plan.Moves...)
		p.last.Store(plan)
	}
	view.Planned = len(plan.Moves) + len(plan.Waiting)
	view.Waiting, view.MissingBytes = len(plan.Waiting), plan.MissingBytes
	list := func(state adminapi.MoveState, moves []placement.BeginMove) {
		for _, move := range moves {
			row := adminapi.MoveRow{Move: adminapi.Move{BeginMove: move}, State: state}
			if u, measured := survey.Shards[move.Shard]; measured {
				row.Bytes = &u.Bytes
			}
			view.Moves = append(view.Moves, row)
		}
	}
	list(adminapi.MoveRunning, m.RunningMoves())
	list(adminapi.MovePlanned, plan.Moves[:min(len(plan.Moves), maxListedMoves)])
	list(adminapi.MoveWaiting, plan.Waiting[:min(len(plan.Waiting), maxListedMoves)])
}
