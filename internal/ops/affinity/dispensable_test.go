package affinity_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

func TestDispensable(t *testing.T) {
	type replicas = []placement.Replica
	const self, down, stopping = 1, 5, 6
	var reports []affinity.Report
	for id := katakv.NodeID(1); id <= stopping; id++ {
		r := affinity.Report{Node: id, Heard: id != down}
		r.Leaving = id == stopping
		reports = append(reports, r)
	}
	for _, test := range []struct {
		name string
		in   replicas
		want bool
	}{
		{"healthy", replicas{{Node: self}, {Node: 2}, {Node: 3}}, true},
		{"two voters", replicas{{Node: self}, {Node: 2}}, false},
		{"one of three down", replicas{{Node: self}, {Node: 2}, {Node: down}}, false},
		{"one of three stopping", replicas{{Node: self}, {Node: 2}, {Node: stopping}}, false},
		{"one of five down", replicas{{Node: self}, {Node: 2}, {Node: 3}, {Node: 4}, {Node: down}}, true},
		{"no replica here", replicas{{Node: 2}, {Node: 3}, {Node: down}}, true},
		{"rebuild begun", replicas{{Node: self}, {Node: 2}, {Node: down}, {Node: 3, Learner: true}}, false},
		{"rebuild unfinished", replicas{{Node: self}, {Node: 2}, {Node: down, Leaving: true}, {Node: 3}}, false},
	} {
		m := &placement.Map{Shards: []placement.Shard{{Replicas: test.in}}}
		if got := affinity.Dispensable(m, reports, self); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}
