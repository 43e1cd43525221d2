package node

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

func TestTrafficIsCountedByKind(t *testing.T) {
	var seen traffic
	var calls []router.Call
	for _, name := range []string{"incr", "get", "strlen"} {
		calls = append(calls, router.Call{Operation: command.New(name, []byte("key"))})
	}
	const took = 3 * time.Millisecond
	seen.record(router.Forward, calls, took)
	for name, test := range map[string]struct {
		got  Latencies
		want uint64
	}{"reads": {seen.reads.report(), 2}, "writes": {seen.writes.report(), 1}} {
		total := uint64(0)
		for class, count := range test.got.Counts {
			total += count
			if count > 0 && class < latencyClasses && LatencyLimit(class) <= took {
				t.Errorf("%s: %d took less than %v", name, count, LatencyLimit(class))
			}
		}
		if total != test.want || test.got.Sum != took*time.Duration(test.want) {
			t.Errorf("%s: got %d in %v, want %d", name, total, test.got.Sum, test.want)
		}
	}
}

func TestLatencyClasses(t *testing.T) {
	for _, test := range []struct {
		took  time.Duration
		class int
	}{
		{0, 0},
		{firstLatency - 1, 0},
		{firstLatency, 1},
		{2*firstLatency - 1, 1},
		{2 * firstLatency, 2},
		{LatencyLimit(latencyClasses-1) - 1, latencyClasses - 1},
		{time.Hour, latencyClasses},
	} {
		var l latencies
		l.record(1, test.took)
		if l.report().Counts[test.class] != 1 {
			t.Errorf("%v is not in class %d", test.took, test.class)
		}
	}
}
