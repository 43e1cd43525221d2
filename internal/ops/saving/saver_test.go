package saving

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeHost has snapshots that last until the test sends their result.
type fakeHost struct {
	writes, begun atomic.Uint64
	results       chan error
	log           strings.Builder
}

func (h *fakeHost) KeyWrites() (uint64, bool) { return h.writes.Load(), true }

func (h *fakeHost) Recount(context.Context, bool) {}

func (h *fakeHost) InPlace(bool) bool { return true }

func (h *fakeHost) Snapshot(ctx context.Context, _, _ bool) (keys, bytes int64, err error) {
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
	s.Start(host, nil, time.Now().Add(-time.Hour), true)
	return s, host
}

func save(t *testing.T, s *Saver) chan error {
	result := make(chan error, 1)
	go func() { result <- s.Save(t.Context()) }()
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
		if waits, err := s.Background(false); waits || err != nil {
			t.Fatalf("got %t, %v", waits, err)
		}
		synctest.Wait()
		if _, err := s.Background(false); !errors.Is(err, errSaving) || host.begun.Load() != 2 || s.Status().Err != nil {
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
		if err := s.Save(t.Context()); !errors.Is(err, errStopping) {
			t.Errorf("%s: a later SAVE got %v", name, err)
		}
	}
}
