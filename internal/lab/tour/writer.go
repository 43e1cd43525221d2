package tour

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/failover"
)

const (
	// failoverTimeout is the timeout of a writer whose leader will be killed. A write that the leader had received may
	// be answered long after its shard has a new leader, so the writer must not wait for it.
	failoverTimeout = 100 * time.Millisecond
	// normalTimeout is the timeout of other writers.
	normalTimeout = 10 * time.Second
	// pollPause is the time between two polls.
	pollPause = 5 * time.Millisecond
)

// attempt is one write.
type attempt struct {
	key   string
	ended time.Duration // by the monotonic clock
	err   error
}

// writer is a client that writes new keys one after another, all in one slot, through one node.
type writer struct {
	slotKey string
	running *failover.Writers
	stop    func()

	// Used by the writer's goroutine until halt:
	conn     *client.Conn
	attempts []attempt
}

// startWriter starts a writer whose keys lie in the slot of the key like, with a timeout for each attempt.
func startWriter(addr, like string, timeout time.Duration) *writer {
	w := &writer{slotKey: like}
	w.running = failover.Start([]string{addr}, []failover.Key{{Name: like}}, failover.Pace{Limit: timeout}, w.dial)
	w.stop = sync.OnceFunc(w.running.Halt)
	return w
}

// halt lets the writer finish its current attempt, and returns all attempts.
func (w *writer) halt() []attempt {
	w.stop()
	return w.attempts
}

// progress waits until more writes have been acknowledged.
func (w *writer) progress(ctx context.Context, more int64) error {
	for want := w.running.Acked() + more; w.running.Acked() < want; {
		if err := clock.Sleep(ctx, pollPause); err != nil {
			return err
		}
	}
	return nil
}

// dial is a [failover.Dial]. A failure counts as a failed write.
func (w *writer) dial(ctx context.Context, addr, _ string) (_ failover.Conn, err error) {
	if w.conn, err = client.Dial(ctx, addr, client.Options{}); err != nil {
		w.attempts = append(w.attempts, attempt{ended: clock.Monotonic(), err: err})
	}
	return w, err
}

// Write implements [failover.Conn].
func (w *writer) Write(ctx context.Context) error {
	key := fmt.Sprintf("write:%d:{%s}", len(w.attempts), w.slotKey)
	_, err := w.conn.Do(ctx, "SET", key, key)
	w.attempts = append(w.attempts, attempt{key: key, ended: clock.Monotonic(), err: err})
	return err
}

// Broken implements [failover.Conn].
func (w *writer) Broken() bool { return w.conn.Err() != nil }

// Close implements [failover.Conn].
func (w *writer) Close() { _ = w.conn.Close() }

// countLost reads back every acknowledged write of a [writer], and returns how many are missing. Each value equals its
// key. Failed attempts are skipped, because their outcome is unknown.
func countLost(ctx context.Context, addr string, attempts []attempt) (int, error) {
	conn, err := client.Dial(ctx, addr, client.Options{})
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	missing := 0
	for _, a := range attempts {
		if a.err != nil {
			continue
		}
		value, err := conn.Do(ctx, "GET", a.key)
		if err != nil {
			return 0, err
		}
		if value.Text() != a.key {
			missing++
		}
	}
	return missing, nil
}
