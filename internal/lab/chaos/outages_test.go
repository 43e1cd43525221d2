package chaos

import (
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
)

// TestEveryShardIsWrittenThroughEveryNode: whichever node is cut off, some writer of each shard is at another one.
func TestEveryShardIsWrittenThroughEveryNode(t *testing.T) {
	const nodes = 3
	shards := []shardSlots{{1, slot.Range{First: 0, Last: 99}}, {2, slot.Range{First: 100, Last: 199}}, {3, slot.Range{First: 200, Last: 16383}}}
	through := map[int]map[int]bool{}
	for i, key := range outageKeys(nodes, shards) {
		if through[key.Group] == nil {
			through[key.Group] = map[int]bool{}
		}
		through[key.Group][i%nodes] = true
	}
	for _, s := range shards {
		if got := len(through[int(s.id)]); got != nodes {
			t.Errorf("%v is written through %d of %d nodes", s.id, got, nodes)
		}
	}
}
