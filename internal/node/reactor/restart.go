package reactor

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// ReplayAtStart returns the [raftlog.Options.Replay] of a node that starts. It runs replay. A replica without a state
// in the engine is never started with its entries, so those count as applied.
func ReplayAtStart(replay replica.Replay) func(*raftlog.Contents) (map[raftlog.ReplicaKey]katakv.Index, error) {
	return func(log *raftlog.Contents) (map[raftlog.ReplicaKey]katakv.Index, error) {
		applied, err := replay.Run(log)
		if err != nil {
			return nil, err
		}
		for _, r := range log.Replicas() {
			_, hasState := applied[r.Key]
			if !hasState {
				applied[r.Key] = r.Entries.Last
			}
		}
		return applied, nil
	}
}
