package survivor

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// state is a copy of a node's state to which all entries of its logs have been applied, committed or not.
type state struct {
	*pebble.Engine
	logs logs
	// replicas are those that have any state.
	replicas []recovery.Replica
	// suspect is the reason why the node may have acknowledged more than this, or empty.
	suspect string
}

type logs map[raftlog.ReplicaKey]*raftlog.RecoveredReplica

// copyState clones a stopped node's engine into the directory's rebuild area, and applies all entries of the Raft logs
// to the clone. That includes entries not known to be committed: after quorum loss, any of them may have been
// acknowledged. The original files stay unchanged.
func copyState(dir *datadir.Rebuild, fatal func(error)) (*state, error) {
	s := &state{logs: logs{}, suspect: dir.Suspect}
	path, err := dir.Begin()
	if err != nil {
		return nil, err
	}
	if err := pebble.Clone(dir.StatePath(), path); err != nil {
		return nil, err
	}
	if s.Engine, err = pebble.Open(path, pebble.ToolOptions(fatal)); err != nil {
		return nil, err
	}
	err = s.readLogs(dir)
	if err == nil {
		err = s.replay()
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// readLogs reads the Raft logs of all cores of a stopped node, for a recovery, and applies the entries that are known
// to be committed. A damaged or missing log is no error: its replicas continue from the engine's state alone. The node
// is then suspect, since it may have acknowledged more.
func (s *state) readLogs(dir *datadir.Rebuild) error {
	id := dir.Identity()
	for core := range id.Cores {
		recovered, err := raftlog.Read(dir.LogPath(core), raftlog.Options{Replay: replica.Replay{Engine: s}.Run})
		var damaged *raftlog.DamagedError
		if errors.As(err, &damaged) {
			s.suspect = fmt.Sprintf("its log is damaged: %s at offset %d: %v", damaged.File, damaged.Offset,
				damaged.Cause)
			continue
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue // if the node had this log, dir.Suspect says so
		}
		if err != nil {
			return err
		}
		for i := range recovered.Replicas {
			r := &recovered.Replicas[i]
			s.logs[raftlog.ReplicaKey{Shard: r.Shard, Replica: r.Replica}] = r
		}
	}
	return nil
}

// replay applies the Raft logs to all replicas in the copy of the engine. An entry may split a shard and so create
// another replica, whose own log must be applied too. Therefore replay repeats until it finds no new replica.
func (s *state) replay() error {
	done := map[katakv.ShardID]bool{}
	for before := -1; before < len(done); {
		before = len(done)
		metas, err := inventory.ListMetas(s)
		if err != nil {
			return err
		}
		for i := range metas {
			if done[metas[i].Shard] {
				continue
			}
			done[metas[i].Shard] = true
			if metas[i].Empty() {
				continue
			}
			if err := s.replayOne(metas[i].Shard); err != nil {
				return err
			}
		}
	}
	return nil
}

// replayOne applies the whole Raft log of one replica, committed or not, and records its last position and its voters
// for the recovery report.
func (s *state) replayOne(shard katakv.ShardID) error {
	machine, err := kv.Open(s, shard)
	if err != nil {
		return err
	}
	id := machine.Meta().Replica
	salvage, err := replica.NewSalvage(machine, s.logs[raftlog.ReplicaKey{Shard: shard, Replica: id}])
	if err != nil {
		// The log does not continue from the engine's state. salvage is still usable, with that state alone.
		s.suspect = err.Error()
	}
	quorums, err := salvage.Quorums()
	if err != nil {
		return err
	}
	if err := salvage.Apply(kv.NewWriter(s)); err != nil {
		return err
	}
	meta := machine.Meta()
	s.replicas = append(s.replicas, recovery.Replica{
		Shard: shard, Replica: id, Slots: meta.Slots, Term: meta.AppliedTerm, Index: meta.Applied, Quorums: quorums,
	})
	return nil
}
