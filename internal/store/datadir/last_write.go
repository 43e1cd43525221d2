package datadir

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// LastWrite returns the time of the last change of keys in the logs of a stopped node, in milliseconds since 1970, or
// zero if they have none. Unlike an index, it does not advance when the node merely starts. A log keeps its newest
// segment also when the engine has all entries. A log that cannot be read is left for the node to report.
func LastWrite(path string, id *Identity) (millis int64) {
	d := &Dir{path: path}
	findLatest := func(log *raftlog.Contents) (map[raftlog.ReplicaKey]katakv.Index, error) {
		spans, seen := make(map[raftlog.ReplicaKey]raftlog.Span), make(map[raftlog.ReplicaKey]katakv.Index)
		for _, r := range log.Replicas() {
			seen[r.Key] = r.Entries.Last
			if r.Key.Shard != katakv.MetaShard {
				spans[r.Key] = r.Entries
			}
		}
		return seen, log.Scan(spans, func(_ raftlog.ReplicaKey, e *raftlog.Entry) error {
			millis = max(millis, writeTime(e.GetData()))
			return nil
		})
	}
	for core := range id.Cores {
		_, _ = raftlog.Read(d.LogPath(core), raftlog.Options{Replay: findLatest})
	}
	return millis
}

// writeTime returns the time of an entry that changes keys, and otherwise zero.
func writeTime(entry []byte) (millis int64) {
	if len(entry) == 0 {
		return 0
	}
	head, err := layout.DecodeEntry(entry) // fails for a change of members
	hasEffects := err == nil && head.Flags&layout.EntryWithoutEffects == 0 && len(head.Data) > 0
	if !hasEffects {
		return 0
	}
	return head.Stamp.Time
}
