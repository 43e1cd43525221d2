package tour

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// failoverTimeout is the timeout of a writer whose leader will be killed. A write that the leader had received may
	// be answered long after its shard has a new leader, so the writer must not wait for it.
	failoverTimeout = 100 * time.Millisecond
	// normalTimeout is the timeout of other writers.
	normalTimeout = 10 * time.Second
	// retryPause keeps a writer from spinning.
	retryPause = 5 * time.Millisecond
	// pollPause is the time between two polls.
	pollPause = 5 * time.Millisecond
)

// attempt is one write.
type attempt struct {
	key          string
	begun, ended time.Duration // by the monotonic clock
	err          error
}

// writer is a client that writes new keys one after another, all in one slot, through one node.
type writer struct {
	addr, slotKey string
	timeout       time.Duration // of one attempt
	stop, done    chan struct{}
	once          sync.Once
	mu            struct {
		sync.Mutex
		attempts []attempt
		acked    int
	}
}

// startWriter starts a writer whose keys lie in the slot of the key like, with a timeout for each attempt.
func startWriter(addr, like string, timeout time.Duration) *writer {
	w := &writer{addr: addr, slotKey: like, timeout: timeout, stop: make(chan struct{}), done: make(chan struct{})}
	go w.run()
	return w
}

// halt lets the writer finish its current attempt, and returns all attempts.
func (w *writer) halt() []attempt {
	w.once.Do(func() { close(w.stop) })
	<-w.done
	return w.mu.attempts
}

// progress waits until more writes have been acknowledged.
func (w *writer) progress(ctx context.Context, more int) error {
	want := w.acked() + more
	for w.acked() < want {
		if err := pause(ctx, pollPause); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) acked() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.acked
}

// run writes until halt.
func (w *writer) run() {
	defer close(w.done)
	var conn *client.Conn
	defer func() {
		if conn != nil {
			_ = conn.Close()
		}
	}()
	for i := 0; ; i++ {
		select {
		case <-w.stop:
			return
		default:
		}
		a := attempt{key: fmt.Sprintf("write:%d:{%s}", i, w.slotKey), begun: clock.Monotonic()}
		conn, a.err = w.write(conn, a.key)
		a.ended = clock.Monotonic()
		w.mu.Lock()
		w.mu.attempts = append(w.mu.attempts, a)
		if a.err == nil {
			w.mu.acked++
		}
		w.mu.Unlock()
		if a.err != nil {
			<-clock.After(retryPause)
		}
	}
}

// write writes a key over the connection, or a new one, and returns the connection for the next write.
func (w *writer) write(conn *client.Conn, key string) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), w.timeout)
	defer cancel()
	if conn == nil || conn.Err() != nil {
		var err error
		if conn, err = client.Dial(ctx, w.addr, client.Options{}); err != nil {
			return nil, err
		}
	}
	_, err := conn.Do(ctx, "SET", key, key)
	return conn, err
}

// countLost returns how many acknowledged writes are missing.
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

// pause waits for d. It returns an error if ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-clock.After(d):
		return nil
	}
}
