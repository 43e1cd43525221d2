package failover_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/lab/failover"
)

// store is a fake whose groups take writes or not.
type store struct {
	mu   sync.Mutex
	down map[int]bool  // by group
	hung map[int]bool  // writes of the group are not even answered
	dead string        // a node that cannot be reached
	cut  string        // a node that takes writes and never answers
	slow time.Duration // how much longer than a millisecond a write takes
}

func (s *store) set(change func(*store)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s)
}

// conn is a connection to the fake.
type conn struct {
	store *store
	addr  string
	group int
	lost  bool // its node has not answered
}

func (s *store) dial(_ context.Context, addr, key string) (failover.Conn, error) {
	c := &conn{store: s, addr: addr, group: int(key[0] - '0')}
	if c.Broken() {
		return nil, errors.New("nobody listens")
	}
	return c, nil
}

func (c *conn) Write(ctx context.Context) error {
	c.store.mu.Lock()
	down, hung, slow := c.store.down[c.group], c.store.hung[c.group] || c.store.cut == c.addr, c.store.slow
	c.store.mu.Unlock()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Millisecond + slow):
	}
	switch {
	case hung:
		<-ctx.Done()
		c.lost = c.isCut()
		return ctx.Err()
	case down || c.Broken():
		return errors.New("no leader")
	}
	return nil
}

func (c *conn) Broken() bool {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	return c.lost || c.store.dead == c.addr
}

func (c *conn) isCut() bool {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	return c.store.cut == c.addr
}

func (c *conn) Close() {}

// trial makes one with two keys in each of two groups. Something is broken for 300 ms.
func trial(t *testing.T, struck []int, breaks, mends func(*store)) (gap time.Duration, failed int64) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &store{down: map[int]bool{}, hung: map[int]bool{}}
		keys := []failover.Key{{Name: "0a", Group: 0}, {Name: "1a", Group: 1}, {Name: "0b", Group: 0}, {Name: "1b", Group: 1}}
		ws := failover.Start([]string{"x", "y"}, keys, failover.Pace{}, s.dial)
		defer ws.Halt()
		var err error
		gap, err = ws.Trial(t.Context(), struck, func() error {
			s.set(breaks)
			time.Sleep(300 * time.Millisecond)
			s.set(mends)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		failed = ws.Failed()
	})
	return gap, failed
}

func TestTrial(t *testing.T) {
	nothing := func(*store) {}
	tests := []struct {
		name          string
		struck        []int
		breaks, mends func(*store)
		least, most   time.Duration
	}{
		{"nothing happens", []int{0, 1}, nothing, nothing, time.Millisecond, time.Millisecond},
		{
			"a group refuses",
			[]int{0, 1},
			func(s *store) { s.down[1] = true }, func(s *store) { s.down[1] = false },
			300 * time.Millisecond, 300*time.Millisecond + 2*failover.RetryPause,
		},
		{
			"a group does not answer",
			[]int{0, 1},
			func(s *store) { s.hung[1] = true }, func(s *store) { s.hung[1] = false },
			300 * time.Millisecond, 300*time.Millisecond + 2*failover.AttemptLimit,
		},
		{"a group that was not struck", []int{0}, func(s *store) { s.down[1] = true }, func(s *store) { s.down[1] = false }, time.Millisecond, time.Millisecond},
		{"one of two nodes dies", []int{0, 1}, func(s *store) { s.dead = "x" }, nothing, time.Millisecond, 2 * failover.RetryPause},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			gap, failed := trial(t, test.struck, test.breaks, test.mends)
			if gap < test.least || gap > test.most {
				t.Errorf("got a gap of %v, want %v to %v", gap, test.least, test.most)
			}
			if harmless := test.name == "nothing happens"; harmless != (failed == 0) {
				t.Errorf("%d attempts failed", failed)
			}
		})
	}
}

func TestTrialEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &store{down: map[int]bool{0: true}}
		ws := failover.Start([]string{"x"}, []failover.Key{{Name: "0a"}}, failover.Pace{}, s.dial)
		defer ws.Halt()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := ws.Trial(ctx, []int{0}, func() error { return nil }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got error %v, want that of the context", err)
		}
	})
}

// TestPatientWriters has writes take longer than leaders are replaced in: that is no gap.
func TestPatientWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &store{slow: 400 * time.Millisecond}
		ws := failover.Start([]string{"x"}, []failover.Key{{Name: "0a"}}, failover.Pace{Limit: time.Second}, s.dial)
		defer ws.Halt()
		time.Sleep(10 * time.Second)
		if gap := ws.Longest(); gap == 0 || gap > 500*time.Millisecond || ws.Failed() > 0 {
			t.Errorf("got a gap of %v, and %d attempts failed", gap, ws.Failed())
		}
	})
}

// TestWritersThatStay cuts off one node after the other. The group can be written through the other one all the time.
func TestWritersThatStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &store{}
		ws := failover.Start([]string{"x", "y"}, []failover.Key{{Name: "0a"}, {Name: "0b"}}, failover.Pace{Limit: time.Second, Stay: true}, s.dial)
		defer ws.Halt()
		for _, node := range []string{"x", "", "y", "", "x", ""} {
			s.set(func(s *store) { s.cut = node })
			time.Sleep(5 * time.Second)
		}
		if gap := ws.Longest(); gap > 100*time.Millisecond {
			t.Errorf("got a gap of %v", gap)
		}
	})
}

func TestGaps(t *testing.T) {
	tests := []struct {
		gaps        failover.Gaps
		median, max time.Duration
	}{
		{nil, 0, 0},
		{failover.Gaps{3}, 3, 3},
		{failover.Gaps{4, 1, 3, 2}, 3, 4},
		{failover.Gaps{9, 1, 5}, 5, 9},
	}
	for _, test := range tests {
		if got := test.gaps.Median(); got != test.median {
			t.Errorf("%v: got median %v, want %v", test.gaps, got, test.median)
		}
		if got := test.gaps.Max(); got != test.max {
			t.Errorf("%v: got maximum %v, want %v", test.gaps, got, test.max)
		}
	}
}
