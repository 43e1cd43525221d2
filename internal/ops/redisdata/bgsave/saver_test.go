package bgsave

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// fakeHost has snapshots that last until the test sends their result.
type fakeHost struct {
	writes, begun atomic.Uint64
	files         atomic.Pointer[redisfiles.Selection] // of the last snapshot
	results       chan error
	log           strings.Builder
	released      bool
}

func (h *fakeHost) KeyWrites() (uint64, bool) { return h.writes.Load(), true }

func (h *fakeHost) Recount(context.Context, bool) {}

func (h *fakeHost) InPlace(redisfiles.Selection) bool { return true }

func (h *fakeHost) Release() error {
	h.released = true
	return nil
}

func (h *fakeHost) Snapshot(ctx context.Context, files redisfiles.Selection, _ bool) (keys, bytes int64, err error) {
	h.files.Store(&files)
	h.begun.Add(1)
	select {
	case err = <-h.results:
	case <-ctx.Done():
		err = ctx.Err()
	}
	return 0, 0, err
}

// end ends the running snapshot, and waits until the saver is idle or in the next one.
func (h *fakeHost) end(result error) {
	h.results <- result
	synctest.Wait()
}

func start(schedule Schedule) (*Saver, *fakeHost) {
	host := &fakeHost{results: make(chan error, 1)}
	s := New(schedule, slog.New(slog.NewTextHandler(&host.log, nil)))
	s.Start(host, nil, time.Now().Add(-time.Hour), redisfiles.Selection{RDB: true, AOF: true})
	return s, host
}

func save(t *testing.T, s *Saver) chan error {
	result := make(chan error, 1)
	go func() { result <- alone(s).Save(t.Context()) }()
	synctest.Wait()
	return result
}

func TestSaveWaitsForASnapshotWithItsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, host := start(Schedule{})
		defer s.cancelAll()
		first := save(t, s)
		host.writes.Add(3)
		second, third := save(t, s), save(t, s)
		host.end(nil)
		if err := <-first; err != nil || len(second) > 0 || s.Changes() != 3 {
			t.Fatalf("after the first snapshot: %v, %d changes", err, s.Changes())
		}
		saved, failure := s.Status().Saved, errors.New("no space")
		host.end(failure)
		if !errors.Is(<-second, failure) || !errors.Is(<-third, failure) || host.begun.Load() != 2 {
			t.Errorf("the later requests have not shared the second of %d snapshots", host.begun.Load())
		}
		if status := s.Status(); status.Err == nil || status.Saves != 1 || !status.Saved.Equal(saved) || s.Changes() != 3 {
			t.Errorf("got %+v, %d changes", status, s.Changes())
		}
	})
}

func TestARequestCancelsAnAutomaticSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, host := start(Schedule{})
		defer s.cancelAll()
		s.mu.Lock()
		s.queueLocked()
		s.mu.Unlock()
		synctest.Wait()
		if waits, err := alone(s).Background(context.Background(), false); waits || err != nil {
			t.Fatalf("got %t, %v", waits, err)
		}
		synctest.Wait()
		if _, err := alone(s).Background(context.Background(), false); !errors.Is(err, errSaving) || host.begun.Load() != 2 || s.Status().Err != nil {
			t.Errorf("got %v after %d snapshots, and %+v", err, host.begun.Load(), s.Status())
		}
	})
}

func TestStop(t *testing.T) {
	points, failure := Schedule{Points: DefaultPoints()}, errors.New("no space")
	for name, test := range map[string]struct {
		schedule      Schedule
		how           Shutdown
		writes, begun uint64
		result        error
		current       bool
	}{
		"changes":             {points, SaveIfEnabled, 1, 1, nil, true},
		"no changes":          {points, SaveIfEnabled, 0, 0, nil, true},
		"a failure":           {points, SaveIfEnabled, 1, 1, failure, false},
		"no points":           {Schedule{}, SaveIfEnabled, 1, 0, nil, false},
		"SAVE":                {Schedule{}, ForceSave, 0, 1, nil, true},
		"NOSAVE":              {points, NoSave, 1, 0, nil, false},
		"NOSAVE with the AOF": {Schedule{AppendOnly: true}, NoSave, 1, 1, nil, true},
	} {
		s, host := start(test.schedule)
		host.writes.Add(test.writes)
		host.results <- test.result
		current, err := s.Stop(test.how)
		log := host.log.String()
		if current != test.current || !errors.Is(err, test.result) || host.begun.Load() != test.begun ||
			strings.Contains(log, "outdated") == current || strings.Contains(log, "is complete") != current {
			t.Errorf("%s: got %t, %v after %d snapshots:\n%s", name, current, err, host.begun.Load(), log)
		}
		if host.released != current {
			t.Errorf("%s: Redis may start: %t", name, host.released)
		}
		if err := alone(s).Save(t.Context()); !errors.Is(err, errStopping) {
			t.Errorf("%s: a later SAVE got %v", name, err)
		}
	}
}

// TestOnlyWhatRedisSavesReplacesTheRDBFile takes each kind of snapshot beside an AOF.
func TestOnlyWhatRedisSavesReplacesTheRDBFile(t *testing.T) {
	stop := func(how Shutdown) func(*Saver) { return func(s *Saver) { _, _ = s.Stop(how) } }
	wait := func(d time.Duration) func(*Saver) {
		return func(*Saver) { time.Sleep(d) } // virtual time
	}
	for name, test := range map[string]struct {
		points Points
		act    func(*Saver)
		rdb    bool
	}{
		"SAVE":                  {nil, func(s *Saver) { _ = alone(s).Save(context.Background()) }, true},
		"BGSAVE":                {nil, func(s *Saver) { _, _ = alone(s).Background(context.Background(), false) }, true},
		"BGREWRITEAOF":          {DefaultPoints(), func(s *Saver) { _, _ = alone(s).Background(context.Background(), true) }, false},
		"a copy of the AOF":     {DefaultPoints(), func(s *Saver) { _ = alone(s).SetRewritePercentage(context.Background(), 0) }, false},
		"the minute of the AOF": {DefaultPoints(), wait(2 * aofInterval), false},
		"a save point":          {DefaultPoints(), wait(time.Hour + time.Minute), true},
		"a stop":                {DefaultPoints(), stop(SaveIfEnabled), true},
		"a stop without points": {nil, stop(SaveIfEnabled), false},
		"NOSAVE":                {DefaultPoints(), stop(NoSave), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			now := clock.Monotonic() // negative in a bubble
			s, host := start(Schedule{Points: test.points, AppendOnly: true, restUntil: now, suspendedUntil: now})
			defer s.cancelAll()
			close(host.results) // every snapshot succeeds at once
			host.writes.Add(1)
			test.act(s)
			synctest.Wait()
			files, unsaved := host.files.Load(), s.Changes() > 0
			if files == nil || *files != (redisfiles.Selection{RDB: test.rdb, AOF: true}) || unsaved == test.rdb {
				t.Errorf("%s: got %+v, and %d changes since the RDB file", name, files, s.Changes())
			}
		})
	}
}

func TestSlowSnapshotsNameTheAlternativeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, host := start(Schedule{})
		defer s.cancelAll()
		for i, took := range []time.Duration{time.Second, slowSnapshot, slowSnapshot} {
			save(t, s)
			time.Sleep(took)
			host.end(nil)
			got := strings.Count(host.log.String(), "katakv backup")
			if got != min(i, 1) {
				t.Errorf("after snapshot %d, the log names it %d times:\n%s", i+1, got, host.log.String())
			}
		}
	})
}

func TestOlderRDBFileStaysAfterAStartWithTheAOF(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host, now := &fakeHost{results: make(chan error)}, clock.Monotonic()
		close(host.results)
		s := New(Schedule{Points: DefaultPoints(), AppendOnly: true, restUntil: now, suspendedUntil: now},
			slog.New(slog.DiscardHandler))
		s.Start(host, nil, time.Now(), redisfiles.Selection{})
		defer s.cancelAll()
		time.Sleep(2 * time.Hour)
		status := s.Status()
		if status.Saves != 0 || status.Rewrites != 1 {
			t.Errorf("want only the AOF replaced, got %+v", status)
		}
	})
}
