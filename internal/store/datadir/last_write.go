package datadir

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// LastWrite returns the time of the last change of keys in the logs of a stopped node, in milliseconds since 1970, or
// zero if they have none. Unlike an index, it does not advance when the node merely starts. A log keeps its newest
// segment also when the engine has all entries. A log that cannot be read is left for the node to report.
func LastWrite(path string, id *Identity) (millis int64) {
	d := &Dir{path: path}
	for core := range id.Cores {
		logged, _ := raftlog.Read(d.LogPath(core), raftlog.Options{})
		for _, replica := range logged.Replicas {
			if replica.Shard != katakv.MetaShard {
				millis = max(millis, lastWriteOf(&replica))
			}
		}
	}
	return millis
}

func lastWriteOf(replica *raftlog.RecoveredReplica) (millis int64) {
	for _, e := range slices.Backward(replica.Entries) {
		if len(e.GetData()) == 0 {
			continue
		}
		head, err := layout.DecodeEntry(e.GetData()) // fails for a change of members
		hasEffects := err == nil && head.Flags&layout.EntryWithoutEffects == 0 && len(head.Data) > 0
		if hasEffects {
			return head.Stamp.Time
		}
	}
	return 0
}
