package datadir

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/katakv/katakv"
)

// appliedName is the file that says how far the shards of a single node had come at its last snapshot or stop. A log
// that has lost its end, as in an interrupted copy, looks like one after a crash, and no other replica would notice.
const appliedName = "APPLIED"

type appliedRecord struct {
	Cluster katakv.ClusterID                `json:"cluster,string"`
	Indexes map[katakv.ShardID]katakv.Index `json:"indexes"`
}

// RecordApplied durably records indexes up to which the directory has the entries of its shards.
func (d *Dir) RecordApplied(cluster katakv.ClusterID, indexes map[katakv.ShardID]katakv.Index) error {
	text, _ := json.Marshal(appliedRecord{cluster, indexes}) // numbers always encode
	return d.replaceFile(appliedName, text)
}

// CheckApplied returns a [SuspectError] if the last index of a shard is below that of [Dir.RecordApplied].
func (d *Dir) CheckApplied(last map[katakv.ShardID]katakv.Index) error {
	var record appliedRecord
	text, err := os.ReadFile(d.file(appliedName))
	if err != nil || json.Unmarshal(text, &record) != nil || record.Cluster != d.identity.Cluster {
		return nil //nolint:nilerr // then nothing is known
	}
	for _, shard := range slices.Sorted(maps.Keys(last)) {
		if last[shard] < record.Indexes[shard] {
			return &SuspectError{fmt.Sprintf("%s lacks acknowledged writes, as after an incomplete copy: shard %v "+
				"ends with entry %d, but had reached entry %d; %s",
				d.path, shard, last[shard], record.Indexes[shard], katakv.RejoinAdvice)}
		}
	}
	return nil
}
