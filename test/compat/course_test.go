package compat

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// happening is what an application says: "added" if the store has taken a job, "unsure" if nobody knows, "done" for each time that a job was done, "kept" if it was not
// done and will be, "returned" if the library has put it back into the queue, possibly before it began, "checked" if a result was looked at again,
// "wrong" for a fault, and "error" for what a command has answered.
type happening struct {
	Event string
	ID    string
	// Requested is when the worker asked for a job that is done, in milliseconds since 1970, if the library knows. The job's lock counts from then at the
	// earliest: a slow reply may reach the worker when the lock is about to expire.
	Requested int64
	at        time.Time
}

// course is what has happened to an application.
type course struct {
	name  string
	again time.Duration
	began time.Time
	stop  chan struct{} // closed when no more jobs are wanted

	mu struct {
		sync.Mutex
		happenings []happening
		ended      bool
	}
}

func (c *course) tell(event, id string) { c.add(happening{Event: event, ID: id}) }

func (c *course) add(h happening) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h.at = time.Now()
	c.mu.happenings = append(c.mu.happenings, h)
}

func (c *course) count(event string) (count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range c.mu.happenings {
		if h.Event == event {
			count++
		}
	}
	return count
}

// stallTimeout is for how long an application may get nothing done. How long all its jobs take depends on the machine.
const stallTimeout = 3 * time.Minute

// stalled reports whether no job was done or checked for too long.
func (c *course) stalled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.began
	for _, h := range slices.Backward(c.mu.happenings) {
		if h.Event == "done" || h.Event == "checked" {
			last = h.at
			break
		}
	}
	return time.Since(last) > stallTimeout
}

func (c *course) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.ended = true
}

func (c *course) ended() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.ended
}

// check goes through all jobs.
func (c *course) check(t *testing.T) {
	times := map[string]map[string][]time.Time{}
	taken := map[string][]time.Time{} // for each run of a job
	for _, h := range c.mu.happenings {
		if h.Event == "done" && h.Requested != 0 {
			taken[h.ID] = append(taken[h.ID], time.UnixMilli(h.Requested))
		} else if h.Event == "done" {
			taken[h.ID] = append(taken[h.ID], h.at)
		}
		if times[h.Event] == nil {
			times[h.Event] = map[string][]time.Time{}
		}
		times[h.Event][h.ID] = append(times[h.Event][h.ID], h.at)
	}
	for what := range times["wrong"] {
		t.Errorf("wrong: %s", what)
	}
	var lost []string
	for id := range times["added"] {
		if len(times["done"][id])+len(times["kept"][id]) == 0 {
			lost = append(lost, id)
		}
	}
	if len(lost) > 0 {
		t.Errorf("%d jobs are lost: %.200q", len(lost), lost)
	}
	repeated := 0
	for id, done := range times["done"] {
		if len(times["added"][id])+len(times["unsure"][id]) == 0 {
			t.Errorf("job %s was done, and nobody has added it", id)
		}
		for i := 1; i < len(done); i++ {
			repeated++
			if i <= len(times["returned"][id]) {
				continue
			}
			if apart := done[i].Sub(taken[id][i-1]); c.again == 0 || apart < c.again {
				t.Errorf("job %s was done again %v after it was taken", id, apart)
			}
		}
	}
	if len(times["added"]) == 0 {
		t.Error("nothing was added")
	}
	t.Logf("%d jobs added, %d unsure, %d done, %d again, %d kept for later; errors: %q", len(times["added"]), len(times["unsure"]), len(times["done"]), repeated,
		len(times["kept"]), slices.Sorted(func(yield func(string) bool) {
			for text, at := range times["error"] {
				if !yield(fmt.Sprint(len(at), " x ", text)) {
					return
				}
			}
		}))
}
