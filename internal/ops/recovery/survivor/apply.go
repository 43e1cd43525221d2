package survivor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Done is the result of [Apply].
type Done struct {
	Node katakv.NodeID
	// Kept is the directory with the former state. It is empty if the plan had been applied before.
	Kept string
}

// Apply carries out a recovery plan on the data directory of a stopped node, which then belongs to the new cluster. It
// may be repeated after a crash. fatal is called if the engine's files are damaged, and must not return.
func Apply(path string, plan *recovery.Plan, fatal func(error)) (*Done, error) {
	if err := plan.Validate(); err != nil {
		return nil, fmt.Errorf("invalid recovery plan: %w", err)
	}
	dir, err := datadir.OpenStopped(path)
	if err != nil {
		return nil, err
	}
	done, err := apply(dir, plan, fatal)
	return done, errors.Join(err, dir.Close())
}

// apply does the work of [Apply]. It does nothing if the directory already belongs to the new cluster, and finishes an
// interrupted recovery of the same plan.
func apply(dir *datadir.Rebuild, plan *recovery.Plan, fatal func(error)) (*Done, error) {
	id := dir.Identity()
	done := &Done{Node: id.Node}
	switch {
	case id.Cluster == plan.Map.Cluster && !dir.Interrupted():
		return done, nil
	case id.Cluster == plan.Map.Cluster: // interrupted after Commit: only Finish is left
	case dir.Interrupted():
		return nil, fmt.Errorf("the recovery of data directory %s to cluster %v was interrupted: apply that "+
			"plan first",
			dir.Path(), id.Cluster)
	default:
		if err := checkSurvivor(&id, plan); err != nil {
			return nil, fmt.Errorf("data directory %s: %w", dir.Path(), err)
		}
		if err := rebuild(dir, plan, fatal); err != nil {
			return nil, errors.Join(err, dir.Abandon())
		}
		if err := dir.Commit(plan.Map); err != nil {
			return nil, err // no Abandon: the commit may have reached the disk, and then needs the new state
		}
	}
	var err error
	done.Kept, err = dir.Finish()
	return done, err
}

// checkSurvivor returns an error if the plan is not for this data directory.
func checkSurvivor(id *datadir.Identity, plan *recovery.Plan) error {
	if id.Cluster != plan.Old {
		return fmt.Errorf("it belongs to cluster %v, and the plan is for cluster %v", id.Cluster, plan.Old)
	}
	if plan.Map.Node(id.Node) == nil {
		return fmt.Errorf("node %v is not in the plan: move the directory away, and let the node join with --join",
			id.Node)
	}
	return nil
}

// rebuild builds the node's state for the recovered cluster in a copy of its engine, so that the old state stays intact
// until the recovery is committed. It flushes the copy, because the engine has no log of its own.
func rebuild(dir *datadir.Rebuild, plan *recovery.Plan, fatal func(error)) error {
	s, err := copyState(dir, fatal)
	if err != nil {
		return err
	}
	err = s.reseed(dir.Identity().Node, plan)
	if err == nil {
		err = s.Flush()
	}
	return errors.Join(err, s.Close())
}

// reseed rewrites a copy of a surviving node's state as a recovery plan says. Each shard that the plan puts on this
// node becomes the only replica of a new Raft group, with the surviving data if there is any. All other shards are
// deleted. It first verifies that the node has not run since it was inspected.
func (s *state) reseed(self katakv.NodeID, plan *recovery.Plan) error {
	for i := range s.replicas {
		if err := checkPosition(&s.replicas[i], self, plan); err != nil {
			return err
		}
	}
	b := s.NewBatch()
	for i := range plan.Shards {
		shard, meta := &plan.Shards[i], layout.Meta{}
		if continuesFrom(shard, self) {
			var err error
			// The chosen replica may belong to the parent of an unfinished split, so its shard id can differ.
			if meta, err = layout.ReadMeta(s, shard.Copies[0].Shard); err != nil {
				return err
			}
		} else {
			layout.DeleteShard(b, shard.ID, shard.Slots)
		}
		if shard.Node == self {
			if err := inventory.Reseed(s, b, recoverySeed(shard, plan), meta); err != nil {
				return err
			}
		}
	}
	if plan.Map.Shards[0].Leader == self { // the meta shard, whose state is the new cluster map
		layout.WriteMap(b, plan.Map.Encode())
	}
	return s.Commit(b)
}

// continuesFrom reports whether the plan continues the shard from a replica on this node. The meta shard continues from
// none: its state is the new map.
func continuesFrom(s *recovery.Shard, self katakv.NodeID) bool {
	return s.Node == self && len(s.Copies) > 0 && s.ID != katakv.MetaShard
}

// checkPosition returns an error if a replica's last log position contradicts the recovery plan, because the node has
// run since it was inspected. The plan might then discard newer writes. If the shard continues from this replica, its
// log may have grown, though not up to the start of the new log, but must not have shrunk. Any other replica must not
// be ahead of the chosen one, by term and index, unless the plan has seen it there and passed it over as quarantined.
func checkPosition(r *recovery.Replica, self katakv.NodeID, plan *recovery.Plan) error {
	known := r.Shard == katakv.MetaShard
	for i := range plan.Shards {
		s := &plan.Shards[i]
		if s.ID == katakv.MetaShard || !r.Holds(s.ID, s.Slots) {
			continue
		}
		known = known || s.ID == r.Shard
		best := -1 // the chosen copy, compared with this replica: -1 if it is worse, or if there is none
		if len(s.Copies) > 0 {
			best = cmp.Or(cmp.Compare(s.Copies[0].Term, r.Term), cmp.Compare(s.Copies[0].Index, r.Index))
		}
		continued := continuesFrom(s, self) && s.Copies[0].Shard == r.Shard
		inspected := slices.ContainsFunc(s.Copies, func(c recovery.Copy) bool {
			return c.Node == self && c.Shard == r.Shard && c.Term == r.Term && c.Index == r.Index
		})
		if best < 0 && !continued && !inspected || best > 0 && continued || r.Index >= s.Index {
			return errHasRun(r, self)
		}
	}
	if !known { // the shard was split off after the inspection
		return errHasRun(r, self)
	}
	return nil
}

func errHasRun(r *recovery.Replica, self katakv.NodeID) error {
	return fmt.Errorf("node %v has run since the plan was made: shard %v ends at index %d of term %d there: inspect "+
		"all survivors again, and make another plan", self, r.Shard, r.Index, r.Term)
}

func recoverySeed(s *recovery.Shard, plan *recovery.Plan) *inventory.RecoverySeed {
	placed := plan.Map.Shard(s.ID)
	return &inventory.RecoverySeed{
		Shard: s.ID, Replica: placed.Replicas[0].ID, Slots: s.Slots, Index: s.Index, Term: s.Term,
		Configured: placed.Configured,
	}
}
