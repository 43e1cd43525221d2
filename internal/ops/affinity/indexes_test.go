package affinity_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
)

func TestShutdownProtectsTheLastReadyIndex(t *testing.T) {
	for name, test := range map[string]struct {
		reindexing, withoutDefinitions ids
		stops                          bool
	}{
		"all are ready":                {stops: true},
		"one peer is ready":            {reindexing: ids{2}, stops: true},
		"no peer is ready":             {reindexing: ids{2, 3}},
		"a peer lacks the definitions": {reindexing: ids{2}, withoutDefinitions: ids{3}},
		"none is ready":                {reindexing: ids{1, 2, 3}, stops: true},
	} {
		m, reports := replicatedEverywhere(t, 3, nil)
		for i := range reports {
			reports[i].IndexStamp = 7
		}
		for _, id := range test.withoutDefinitions {
			reports[id-1].IndexStamp = 0
		}
		for _, id := range test.reindexing {
			reports[id-1].Reindexing = []katakv.ShardID{1}
		}
		reports[0].Leaving = true
		shutdown := affinity.Shutdown{Self: 1}
		shutdown.Step(0, m, reports, nil)
		if got := shutdown.Step(affinity.ShutdownInterval, m, reports, nil); got != test.stops {
			t.Errorf("%s: got %v, want %v", name, got, test.stops)
		}
	}
}
