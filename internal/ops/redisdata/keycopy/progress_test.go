package keycopy

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// heldTarget is a target whose writes wait until release is closed.
type heldTarget struct {
	Target
	release chan struct{}
}

func (h heldTarget) Run(ctx context.Context, database int, commands [][]any) []remote.Result {
	select {
	case <-h.release:
	case <-ctx.Done():
	}
	return h.Target.Run(ctx, database, commands)
}

// copyConfig returns the configuration of a one-time copy of some keys between two new servers.
func copyConfig(t *testing.T, keys int) Config {
	t.Helper()
	program := serverPrograms(t)["system"]
	from, to := startTestServer(t, program), startTestServer(t, program)
	from.fill(keys, "SET key# value")
	target, err := RedisTarget(t.Context(), remote.Server{Addr: to.addr})
	if err != nil {
		t.Fatal(err)
	}
	return Config{
		Source: remote.Server{Addr: from.addr, Database: remote.AllDatabases}, Target: target,
		Database: remote.AllDatabases, Method: MethodNone,
		Save: func(State) error { return nil }, OnProgress: func(Progress) {}, OnNote: func(string) {},
	}
}

func TestEachKeyCountsOnce(t *testing.T) {
	const keys = 3 * remote.ScanCount
	config := copyConfig(t, keys)
	for _, config.Overwrite = range []bool{false, true} { // the second run only compares
		p, err := Run(t.Context(), config)
		if err != nil || p.Keys != keys {
			t.Errorf("overwrite %t: got %d keys, %v, want %d", config.Overwrite, p.Keys, err, keys)
		}
	}
}

func TestChangesAreNotCountedAsKeys(t *testing.T) {
	program := serverPrograms(t)["system"]
	from, to := startTestServer(t, program), startTestServer(t, program)
	from.do("SET key 1")
	i := startTestImport(t, remote.Server{Addr: from.addr}, to, MethodReplica)
	i.await(t)
	from.do("SET key 2")
	wantSame(t, from, to, "key")
	i.await(t)
	if got := i.progress.Load().Keys; got != 1 {
		t.Errorf("got %d keys, want 1", got)
	}
}

// The scans of a small source end long before the workers have written what they found.
func TestQueuedKeysAreNotDone(t *testing.T) {
	const keys, reports = 100, 4
	config := copyConfig(t, keys)
	held := heldTarget{config.Target, make(chan struct{})}
	release := sync.OnceFunc(func() { close(held.release) })
	seen := 0
	config.Target, config.Method = held, MethodReplica
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	config.OnProgress = func(p Progress) {
		seen++
		if seen <= reports && (p.Phase != PhaseCopying || p.Done != 0 || p.Total != keys) {
			t.Errorf("with nothing written: got %s, %d of %d", p.Phase, p.Done, p.Total)
		}
		if seen >= reports {
			release()
		}
		if seen > reports && p.Phase == PhaseFollowing {
			cancel()
		}
	}
	p, err := Run(ctx, config)
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if p.Compared < keys { // the comparison of a key must not merge with its copy that is still queued
		t.Errorf("got %d keys compared, want all %d", p.Compared, keys)
	}
}

func TestPercentageOfSeveralMasters(t *testing.T) {
	var s scanTracker
	s.setSizes("a", remote.Info{"db0": "keys=100,expires=0"})
	s.setSizes("b", remote.Info{"db0": "keys=300,expires=0"})
	jobs := []job{
		{Task: taskCopy, Master: "a"},
		{Task: taskCopy, Master: "b", Cursor: "7", Scanned: 50}, // resumed
		{Task: taskCheck, Master: "a"},
		{Task: taskCheck, Master: "b"},
		{Task: taskExtra},
	}
	for i, step := range []struct {
		keys             int64
		queued, finished scanStatus // with 10 of the job's keys still queued, and after its end
	}{
		{100, scanStatus{90, 140, 400}, scanStatus{100, 150, 400}},
		{250, scanStatus{390, 390, 400}, scanStatus{400, 0, 800}},
		{100, scanStatus{400, 90, 800}, scanStatus{400, 100, 800}},
		{300, scanStatus{400, 390, 800}, scanStatus{400, 400, 800}},
		{400, scanStatus{400, 790, 800}, scanStatus{400, 0, 0}},
	} {
		s.addPage(jobs[0], step.keys)
		if got := s.status(jobs, 10); got != step.queued {
			t.Errorf("job %d, with keys queued: got %+v, want %+v", i, got, step.queued)
		}
		s.endJob(jobs[0], jobs[1:])
		jobs = jobs[1:]
		if got := s.status(jobs, 0); got != step.finished {
			t.Errorf("job %d, with its keys finished: got %+v, want %+v", i, got, step.finished)
		}
	}
}

// One worker may copy a large key for minutes, while the others finish the keys after it.
func TestSlowKeyHoldsBackNoProgress(t *testing.T) {
	const keys = 100
	q := newQueue(2)
	for i := range keys {
		err := q.addScanned(t.Context(), Key{Name: strconv.Itoa(i)}, taskCopy)
		if err != nil {
			t.Fatal(err)
		}
	}
	slow := q.lanes[0].tryTake(keys)
	q.lanes[1].tryTake(keys)
	q.lanes[1].done()
	if got := q.unfinishedScanned(); got != int64(len(slow)) {
		t.Errorf("got %d unfinished keys, want the %d of the slow worker", got, len(slow))
	}
}
