package indexer

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// CountKeys counts a replica's unexpired keys that have the type and a prefix of an index, and returns the replica's
// slots. It reads only the engine, so it works during a backfill. The count includes keys that the index will reject.
func (x *Indexer) CountKeys(
	shard katakv.ShardID, ix *schema.Index, goOn func() bool,
) (keys int, slots slot.Range, err error) {
	p := x.partitionOf(shard, ix.ID)
	if p == nil {
		return 0, slots, errUnavailable
	}
	u := x.newUpdate(p, goOn)
	defer u.close()
	u.takeSnapshot()
	if err := u.readMeta(); err != nil {
		return 0, slots, err
	}
	visited, stopped := 0, false
	err = u.scan(u.span, func(key, data []byte) bool {
		if u.index.covers(key) && u.value.open(&u.source, key, data) {
			keys++
		}
		visited++
		stopped = visited%(pollWork/skipWork) == 0 && !goOn()
		return !stopped
	})
	if stopped {
		err = errStopped
	}
	return keys, *u.meta.Slots, err
}
