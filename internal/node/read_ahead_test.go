package node

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

func TestOnlyReadsUnderLeasesAreReadAhead(t *testing.T) {
	const self, other = 1, 2
	both := []placement.Replica{{Node: self}, {Node: other}}
	shardOf := func(id katakv.ShardID, key string, leader katakv.NodeID, replicas []placement.Replica) placement.Shard {
		at := slot.Of([]byte(key))
		return placement.Shard{ID: id, Slots: &slot.Range{First: at, Last: at}, Leader: leader, Replicas: replicas}
	}
	m := &placement.Map{Shards: []placement.Shard{
		shardOf(1, "led", self, both), shardOf(2, "followed", other, both), shardOf(3, "elsewhere", other, both[1:]),
	}}
	topology := router.NewTopology(self, m, func(katakv.ShardID) katakv.NodeID { return 0 })
	strong, eventual := katakv.Consistency{}, katakv.Consistency{Level: katakv.LevelEventual}
	for _, test := range []struct {
		commands string
		read     katakv.Consistency
		want     []string
	}{
		{"get led", strong, nil},
		{"mget led led", strong, []string{"led", "led"}},
		{"get led, strlen led", strong, []string{"led", "led"}},
		{"get led, strlen led", eventual, nil},
		{"get led, incr led", strong, nil},
		{"get led, get followed", strong, nil},
		{"mget led elsewhere", strong, nil},
	} {
		batch := &router.Batch{Read: test.read}
		for text := range strings.SplitSeq(test.commands, ",") {
			op, err := command.Parse(bytes.Fields([]byte(text)))
			if err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			batch.Calls = append(batch.Calls, router.Call{Operation: op})
		}
		endsWith := func(record []byte, key string) bool { return bytes.HasSuffix(record, []byte(key)) }
		if got := recordsRead(batch, topology); !slices.EqualFunc(got, test.want, endsWith) {
			t.Errorf("%s, %v: reads %q ahead, want the records of %q", test.commands, test.read, got, test.want)
		}
	}
}
