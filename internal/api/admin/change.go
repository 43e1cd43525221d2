package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
)

// changeTimeout is how long a change of the cluster map may take.
const changeTimeout = 15 * time.Second

// postRoutes returns the handlers of the admin API's POST requests, by path. /v1/cluster/plan is a dry run: it shares
// the handler of /v1/cluster/apply, with a step that applies nothing.
func postRoutes(g *authorizer) map[string]http.HandlerFunc {
	backend := g.backend
	h, b := &handler{backend: backend}, newBackups(backend)
	return map[string]http.HandlerFunc{
		standby.ChangesPath: g.sendChanges,
		standby.CopyPath:    g.sendCopy,
		standby.PromotePath: serveRole(backend, (*link.Replicator).Promote),
		standby.DemotePath:  serveRole(backend, (*link.Replicator).Demote),
		standby.FreezePath:  withTimeout(serveRole(backend, withoutRequest((*link.Replicator).Freeze))),
		takeSnapshotPath:    asJSON(b.takeSnapshot),
		restorePath:         asJSON(b.restore),
		restoreExtrasPath: asJSON(func(w http.ResponseWriter, r *http.Request) (any, error) {
			return b.restoreExtras(w, r, g.auth)
		}),
		"/v1/cluster/audit": h.audit(true),
		"/v1/cluster/plan":  h.change(func(context.Context, placement.Change) error { return nil }),
		"/v1/cluster/apply": h.change(func(ctx context.Context, c placement.Change) error {
			if c.AddNode != nil {
				return katakv.Errorf(katakv.CodeInvalid, "nodes cannot be added through this API: "+
					"start the new node with --join")
			}
			return backend.Change(ctx, c)
		}),
	}
}

// change returns the HTTP handler for a change of the cluster map. The handler decodes the change in the body, computes
// its plan (moves and risks), calls carryOut, and responds with the plan. A change without an epoch is applied even if
// the cluster map has changed since it was planned.
func (h *handler) change(carryOut func(context.Context, placement.Change) error) http.HandlerFunc {
	return asJSON(func(_ http.ResponseWriter, r *http.Request) (any, error) {
		// This node's map may be stale. Let it catch up, so that the plan reflects changes made through other nodes.
		if mapchange.Latest(r.Context(), h.backend, h.backend.Health()) == nil {
			return nil, router.ErrNoCluster
		}
		change, plan, err := readPlan(r.Body, h.backend.Topology(), h.backend.Survey())
		if _, large := errors.AsType[*http.MaxBytesError](err); large {
			return nil, katakv.Errorf(katakv.CodeTooLarge,
				"the change exceeds the limit of %d KiB: split it into several", maxBodyBytes>>10)
		}
		if err != nil {
			return nil, katakv.Errorf(katakv.CodeInvalid, "%v", err)
		}
		if !entranceOf(r).permits(change) {
			return nil, katakv.Errorf(katakv.CodeNoPermission, needsHTTPPort)
		}
		ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
		defer cancel()
		if err := carryOut(ctx, change); err != nil {
			return nil, err
		}
		return plan, nil
	})
}

// readPlan decodes a change of the cluster map from a request body, fills in its optional fields, and returns it with
// its plan: the replica moves and risks that would follow.
func readPlan(
	body io.Reader, t *router.Topology, survey usage.Survey,
) (change placement.Change, plan *adminapi.Plan, err error) {
	data, err := io.ReadAll(body)
	if err != nil {
		return change, nil, fmt.Errorf("read the change: %w", err)
	}
	if change, err = placement.DecodeChange(data); err != nil {
		return change, nil, err
	}
	if err := completeChange(&change, t.Map, survey.Shards); err != nil {
		return change, nil, err
	}
	plan, err = newPlan(change, t, survey)
	return change, plan, err
}

// completeChange fills in the fields that an operator may omit from a requested change of the cluster map m, such as a
// shard's configuration epoch or the slot at which to split. shards has the measured size and load. It rejects changes
// that only the cluster itself may make, and changes of users, also within a batch.
func completeChange(c *placement.Change, m *placement.Map, shards map[katakv.ShardID]placement.Usage) error {
	configured := func(id katakv.ShardID) katakv.Epoch {
		if s := m.Shard(id); s != nil {
			return s.Configured
		}
		return 0
	}
	switch {
	case c.Batch != nil:
		for i := range c.Batch.Steps {
			if c.Batch.Steps[i].Batch != nil {
				return errors.New("batches cannot be nested: list all steps in one")
			}
			if err := completeChange(&c.Batch.Steps[i], m, shards); err != nil {
				return err
			}
		}
	case c.UpdateNode != nil, c.PromoteMove != nil, c.FinishMove != nil, c.FinishSplit != nil,
		c.RecordAudit != nil, c.RaiseFeatureLevel != nil, c.SetPreferred != nil:
		return fmt.Errorf("%v: this change is internal to the cluster and cannot be requested", c)
	case c.ChangeUsers != nil: // a permission of its own, which others who may change settings need not have
		return fmt.Errorf("%v: use ACL SETUSER on a Redis port", c)
	case c.AddNode != nil && c.AddNode.FeatureLevel == 0: // it can only be planned
		c.AddNode.FeatureLevel = m.FeatureLevel
	case c.SetFollow != nil && c.SetFollow.Resync && c.SetFollow.Follow == "":
		c.SetFollow.Follow = m.Settings.Follow
	case c.BeginMove != nil && c.BeginMove.Configured == 0:
		c.BeginMove.Configured = configured(c.BeginMove.Shard)
	case c.CancelMove != nil && c.CancelMove.Configured == 0:
		c.CancelMove.Configured = configured(c.CancelMove.Shard)
	case c.SetLeader != nil: // or the controller would undo it
		c.SetLeader.Pin = true
	case c.SplitShard != nil:
		completeSplit(c.SplitShard, m, shards)
	case c.SplitShards != nil && len(c.SplitShards.Splits) == 0:
		c.SplitShards.Splits = placement.PlanSplits(m, shards, placement.SplitLimits{})
	}
	return nil
}

// completeSplit fills in what a requested shard split omits: the shard's configuration epoch, and the slot at which to
// split. That is the slot that halves the shard's bytes, or else the middle slot. At can use zero for unset, since the
// first shard begins at slot 0 and cannot be split there. Map.Apply rejects an unknown shard later.
func completeSplit(split *placement.SplitShard, m *placement.Map, shards map[katakv.ShardID]placement.Usage) {
	s := m.Shard(split.Shard)
	if s == nil || s.Slots == nil {
		return
	}
	if split.At == 0 {
		split.At = s.Slots.First + katakv.Slot(s.Slots.Len()/2)
		if half := shards[split.Shard].HalfBytes; half > s.Slots.First && half <= s.Slots.Last {
			split.At = half
		}
	}
	if split.Configured == 0 {
		split.Configured = s.Configured
	}
}

// newPlan previews a change of the cluster map for the operator, without applying it: the replica moves that would
// follow, their cost, how many node failures the cluster would tolerate, and the risks. A change without an effect has
// a plan, too.
func newPlan(change placement.Change, t *router.Topology, survey usage.Survey) (*adminapi.Plan, error) {
	next, err := t.Map.Apply(change)
	if errors.Is(err, placement.ErrNoChange) {
		next, err = t.Map, nil
	}
	if err != nil {
		return nil, err
	}
	// The returned change names the current epoch, so that applying it fails if the map has changed since this plan.
	if change.Epoch == 0 {
		change.Epoch = t.Map.Epoch
	}
	risks, forecast := risksOf(next), forecastSplits(change, t.Map, next, survey.Shards)
	next, survey.Shards = forecast.Map, forecast.Usage
	measurements, e := survey.Placement.Forecast(t.Map, next), newEstimator(t, next, survey)
	planned := placement.PlanMoves(next, measurements)
	moves, after := planned.Moves, placement.After(next, planned.Moves)
	sizes := e.sizes()
	summary := placement.Summarize(next, moves, sizes)
	if begun := change.BeginMove; begun != nil { // the plan begins with this move
		if !survey.Placement.Fits(t.Map, begun) {
			return nil, fmt.Errorf("%v: the target has too little disk space above its reserve", begun)
		}
		moves, summary.Minimum = append([]placement.BeginMove{*begun}, moves...), summary.Minimum+1
		summary.Nodes = placement.Summarize(t.Map, moves, sizes).Nodes
	}
	plan := &adminapi.Plan{
		Change: change, Summary: change.String(), Least: summary.Minimum, BySize: planned.BySize,
		Moves: e.withSizes(moves), Waiting: e.withSizes(planned.Waiting), MissingBytes: planned.MissingBytes,
		Risks:  append(risks, zoneRisks(after, planned.Waiting)...),
		Splits: forecast.Splits, Shards: len(next.Shards) - 1,
	}
	for _, n := range summary.Nodes {
		plan.Nodes = append(plan.Nodes, adminapi.NodeChange{NodeChange: n, Usage: usageOf(&survey, n.ID)})
	}
	if planned.BySize { // only the moves that are needed are certain
		plan.Least = len(slices.DeleteFunc(moves, func(b placement.BeginMove) bool { return b.Reason.OnlyBalances() }))
	}
	if len(planned.Waiting) > 0 {
		plan.Risks = append(plan.Risks, problems.DescribeMissingSpace(len(planned.Waiting), planned.MissingBytes)+
			"; add a node, enlarge the disks, or delete data")
	}
	if change.SetFollow != nil && change.SetFollow.Follow == "" && t.Map.Settings.Follow != "" {
		plan.Risks = append(plan.Risks, describeDataLoss(survey))
	}
	if change.SetFollow != nil && change.SetFollow.Resync {
		plan.Risks = append(plan.Risks, "keys that the primary lacks are deleted from this cluster")
	}
	// The fault tolerance does not drop during a move: the new replica becomes a voter once it has caught up, and the
	// old one leaves in the same step. So only the maps before and after the moves are compared.
	plan.Spare = min(e.faultTolerance(next), e.faultTolerance(after))
	plan.Cost = e.cost(plan.Moves)
	if plan.Spare == 0 && next.Settings.Replicas > 2 {
		plan.Risks = append(plan.Risks,
			"a shard would become unavailable if one more node failed now"+unreachableText(survey.Suspects))
	}
	return plan, nil
}

// unreachableText names the nodes that do not answer, for the end of a sentence; empty: all answer.
func unreachableText(silent []katakv.NodeID) string {
	if len(silent) == 0 {
		return ""
	}
	names := make([]string, len(silent))
	for i, id := range silent {
		names[i] = id.String()
	}
	return ": no answer from " + strings.Join(names, ", ")
}

// describeDataLoss describes, as a risk in a plan, which data a standby would lack if it stopped replicating its
// primary now.
func describeDataLoss(survey usage.Survey) string {
	if survey.FollowedUntil.IsZero() {
		return "keys of the primary cluster are missing, because the base copy is incomplete"
	}
	return fmt.Sprintf("writes to the primary cluster since %s UTC, %v ago, may be missing",
		survey.FollowedUntil.UTC().Format("2006-01-02 15:04:05.0"),
		clock.Wall().Sub(survey.FollowedUntil).Round(100*time.Millisecond))
}

// risksOf returns warnings about the durability and availability of a cluster with the map m, for the plan of a change:
// a low replication factor, audits without a majority, under-replicated shards, and paused moves.
func risksOf(m *placement.Map) []string {
	risks := []string{}
	switch m.Settings.Replicas {
	case 1:
		risks = append(risks, "with one replica per shard, losing a node loses its data, "+
			"and its shards are unavailable while it is down")
	case 2:
		risks = append(risks, "with two replicas per shard, a node's shards are unavailable while it is down")
	}
	short := 0
	for i := range m.Shards {
		if m.Shards[i].Undecided {
			risks = append(risks, fmt.Sprintf("no majority of the replicas of %v agrees: katakv audit %v shows them",
				m.Shards[i].ID, m.Shards[i].ID))
		}
		live := 0
		for _, r := range m.Shards[i].Voters() {
			if m.Node(r.Node).State != placement.NodeDead {
				live++
			}
		}
		if live < m.WantedVoters(m.Shards[i].ID) {
			short++
		}
	}
	if short > 0 {
		risks = append(risks, english.Count(short, "shard")+english.Plural(short, " is", " are")+
			" under-replicated: do not stop another node until the replicas are rebuilt")
	}
	if m.Settings.Hold {
		risks = append(risks, "moves are on hold: resume them with 'katakv set hold=false'")
	}
	return risks
}
