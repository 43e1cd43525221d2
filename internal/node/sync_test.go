package node

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/raftlog"
	"github.com/katakv/katakv/internal/testbed/crashfs"
)

func TestSyncObstacles(t *testing.T) {
	lone := placement.Map{Nodes: make([]placement.Node, 1)}
	if got := findSyncObstacle(&lone, true, true); got != "" {
		t.Errorf("a lone node: got %+v", got)
	}
	if findSyncObstacle(&lone, false, true) == "" || findSyncObstacle(&lone, true, false) == "" {
		t.Error("an open peer port or several logs are no obstacle")
	}
	for name, change := range map[string]func(*placement.Map){
		"nodes":     func(m *placement.Map) { m.Nodes = make([]placement.Node, 2) },
		"archive":   func(m *placement.Map) { m.Settings.Archive = "x" },
		"feed":      func(m *placement.Map) { m.Settings.Feed = true },
		"streams":   func(m *placement.Map) { m.Settings.FeedStreams = "x" },
		"standby":   func(m *placement.Map) { m.Settings.Follow = "x" },
		"promotion": func(m *placement.Map) { m.Settings.FollowSince = 1 },
	} {
		m := lone
		change(&m)
		if got := findSyncObstacle(&m, true, true); got == "" {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestSyncMeter(t *testing.T) {
	var m syncMeter
	for i, step := range []struct {
		second, count int
		took, want    time.Duration
	}{
		{100, syncSamples, 8 * time.Millisecond, 0},
		{110, 1, 8 * time.Millisecond, 8 * time.Millisecond},
		{120, 1, 0, 8 * time.Millisecond},
		{140, 1, 0, 8 * time.Millisecond},
		{150, syncSamples, 200 * time.Microsecond, 0},
	} {
		var writes slowness.Writes
		for range step.count {
			writes.Add(step.took, 0)
		}
		if m.add(time.Duration(step.second)*time.Second, writes); m.slow != step.want {
			t.Errorf("step %d: got %v, want %v", i, m.slow, step.want)
		}
	}
}

// TestSyncLagIsBounded writes while the background sync is overdue.
func TestSyncLagIsBounded(t *testing.T) {
	log, _, err := raftlog.Open("log", raftlog.Options{FS: crashfs.New(), SegmentBytes: 4096})
	if err != nil {
		t.Fatal(err)
	}
	w := newLogWriter(log, func(int, uint64) {})
	write := func(index uint64) (synced bool) {
		update := raftlog.Update{Shard: 1, Replica: 1, Entries: []*raftpb.Entry{{Index: &index}}}
		w.put(0, &raftlog.Batch{Updates: []raftlog.Update{update}}, index)
		if err := errors.Join(log.DeferSyncs(true), w.write(w.durable)); err != nil {
			t.Fatal(err)
		}
		return log.UnsyncedBytes() == 0
	}
	if write(1) {
		t.Error("an ordinary write waits for a sync")
	}
	<-w.timer.unsynced
	w.timer.schedule(clock.Monotonic() - 2*maxSyncLag)
	w.timer.run(nil, func() error {
		if !write(2) {
			t.Error("a write does not wait for an overdue sync")
		}
		return errors.New("done")
	})
}
