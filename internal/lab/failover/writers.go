package failover

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// RetryPause keeps a writer from spinning while its node is down or its group has no leader. A writer notices at
	// most that much later than the store that writes are possible again.
	RetryPause = 10 * time.Millisecond

	// AttemptLimit is the default timeout of an attempt. A write that a killed leader had received may be answered
	// seconds later, long after the group has a new leader; this package measures the time until the new leader, so
	// writers must not wait for that. Their timeouts differ, up to twice AttemptLimit, so that their next attempts do
	// not all start at the same moment. [Pace] can set another timeout.
	AttemptLimit = 100 * time.Millisecond

	// minProgress is how many more writes of every writer must succeed before a fault, and after it.
	minProgress = 20

	// pollInterval is the time between two checks of that.
	pollInterval = 5 * time.Millisecond
)

// Conn is a writer's connection to a node.
type Conn interface {
	// Write writes once. It returns nil if the write is acknowledged, and returns soon after ctx has ended.
	Write(ctx context.Context) error
	// Broken reports after a failed Write whether the connection can no longer be used.
	Broken() bool
	// Close closes the connection.
	Close()
}

// Dial opens a connection for writing key. It returns soon after ctx has ended.
type Dial func(ctx context.Context, addr, key string) (Conn, error)

// Key is the key of one writer.
type Key struct {
	Name string
	// Group is the number of the key's group, which has a leader of its own.
	Group int
}

// Pace is how fast writers write.
type Pace struct {
	// Rest is the pause after each success.
	Rest time.Duration
	// Limit replaces AttemptLimit if writes may take longer although there is a leader; zero keeps AttemptLimit.
	Limit time.Duration
	// Stay pins each writer to the node of its number, even while that node does not answer. Otherwise writers switch
	// nodes, and after some faults all writers of a group may use the same one. If that node is partitioned, they would
	// measure their own outage instead of the group's.
	Stay bool
}

// Writers write until Halt.
type Writers struct {
	dial    Dial
	addrs   []string
	pace    Pace
	writers []*writer
	pulses  map[int]*Pulse

	stop  chan struct{}
	group sync.WaitGroup
}

// writer is one client. It starts with the node of its number, and continues with the next one when its connection
// breaks, unless Pace.Stay is set.
type writer struct {
	writers *Writers
	key     Key
	number  int
	limit   time.Duration

	acked, failed atomic.Int64
}

// Start starts the clients that measure write outages: one writer for each key, which writes through the nodes at addrs
// until Halt. Writers of the same group, such as a shard, share one record of the gaps between successful writes.
func Start(addrs []string, keys []Key, pace Pace, dial Dial) *Writers {
	least := cmp.Or(pace.Limit, AttemptLimit)
	ws := &Writers{dial: dial, addrs: addrs, pace: pace, pulses: map[int]*Pulse{}, stop: make(chan struct{})}
	for i, key := range keys {
		if ws.pulses[key.Group] == nil {
			ws.pulses[key.Group] = &Pulse{}
		}
		// Timeouts are spread from least to twice that, so that the writers do not all retry at the same moment.
		limit := least + least*time.Duration(i)/time.Duration(len(keys))
		ws.writers = append(ws.writers, &writer{writers: ws, key: key, number: i, limit: limit})
	}
	for _, w := range ws.writers {
		ws.group.Go(w.run)
	}
	return ws
}

// Halt lets every writer finish its attempt, and waits for all.
func (ws *Writers) Halt() {
	close(ws.stop)
	ws.group.Wait()
}

// Acked returns how many writes were acknowledged.
func (ws *Writers) Acked() int64 { return ws.sum(func(w *writer) *atomic.Int64 { return &w.acked }) }

// Failed returns how many writes were not acknowledged: refused, timed out, or of unknown outcome.
func (ws *Writers) Failed() int64 { return ws.sum(func(w *writer) *atomic.Int64 { return &w.failed }) }

func (ws *Writers) sum(count func(*writer) *atomic.Int64) int64 {
	sum := int64(0)
	for _, w := range ws.writers {
		sum += count(w).Load()
	}
	return sum
}

// Trial measures one failover. It waits until all writers succeed, calls strike to inject the fault, and waits until
// all succeed again. It returns the longest time without a successful write in any of the groups in struck, those that
// the fault affects. It fails if ctx ends first.
func (ws *Writers) Trial(ctx context.Context, struck []int, strike func() error) (time.Duration, error) {
	if err := ws.Progress(ctx); err != nil {
		return 0, fmt.Errorf("before: %w", err)
	}
	// Called for its side effect: it resets the gaps from before the fault.
	ws.Longest()
	if err := strike(); err != nil {
		return 0, err
	}
	if err := ws.Progress(ctx); err != nil {
		return 0, fmt.Errorf("after: %w", err)
	}
	longest := time.Duration(0)
	for _, group := range struck {
		if pulse := ws.pulses[group]; pulse != nil {
			longest = max(longest, pulse.Take())
		}
	}
	return longest, nil
}

// Gaps returns the longest gap of each group since the last call of Gaps, Longest or Trial.
func (ws *Writers) Gaps() map[int]time.Duration {
	gaps := make(map[int]time.Duration)
	for id, pulse := range ws.pulses {
		gaps[id] = pulse.Take()
	}
	return gaps
}

// Longest returns the longest gap of any group, since the same moment as Gaps.
func (ws *Writers) Longest() (longest time.Duration) {
	for _, gap := range ws.Gaps() {
		longest = max(longest, gap)
	}
	return longest
}

// Worst returns the group with the longest gap between two successful writes, that gap, and how long ago it ended. It
// covers the time since the last call of Gaps, Longest or Trial, and unlike these resets nothing.
func (ws *Writers) Worst() (group int, gap, ago time.Duration) {
	for id, pulse := range ws.pulses {
		if longest, ended := pulse.Longest(); longest > gap {
			group, gap, ago = id, longest, time.Since(ended)
		}
	}
	return group, gap, ago
}

// Progress waits until every writer has had minProgress more writes acknowledged, which shows that the store is
// available before a fault, or has recovered after it. It fails if ctx ends first.
func (ws *Writers) Progress(ctx context.Context) error {
	want := make([]int64, len(ws.writers))
	for i, w := range ws.writers {
		want[i] = w.acked.Load() + minProgress
	}
	ticks := time.NewTicker(pollInterval)
	defer ticks.Stop()
	for i, w := range ws.writers {
		for w.acked.Load() < want[i] {
			select {
			case <-ctx.Done():
				return fmt.Errorf("the writer of %s has %d acknowledgements, want %d: %w",
					w.key.Name, w.acked.Load(), want[i], context.Cause(ctx))
			case <-ticks.C:
			}
		}
	}
	return nil
}

// run is the loop of one client that measures write outages: it writes its key again and again until Halt. When a dial
// fails or the connection breaks it moves to the next node, or with Pace.Stay redials the same one. After a rejected
// write it pauses briefly and keeps the connection.
func (w *writer) run() {
	var conn Conn
	defer func() {
		if conn != nil {
			conn.Close()
		}
	}()
	next := 1
	if w.writers.pace.Stay {
		next = 0
	}
	for addrIndex := w.number; ; {
		select {
		case <-w.writers.stop:
			return
		default:
		}
		if conn == nil {
			if conn = w.connect(w.writers.addrs[addrIndex%len(w.writers.addrs)]); conn == nil {
				addrIndex += next
				clock.SleepUnless(w.writers.stop, RetryPause)
				continue
			}
		}
		switch {
		case w.attempt(conn):
			if rest := w.writers.pace.Rest; rest > 0 {
				clock.SleepUnless(w.writers.stop, rest)
			}
		case conn.Broken():
			conn.Close()
			conn = nil
			addrIndex += next
		default:
			clock.SleepUnless(w.writers.stop, RetryPause)
		}
	}
}

// connect returns a connection, nil if the node cannot be reached.
func (w *writer) connect(addr string) Conn {
	ctx, cancel := context.WithTimeout(context.Background(), w.limit)
	defer cancel()
	conn, err := w.writers.dial(ctx, addr, w.key.Name)
	if err != nil {
		return nil
	}
	return conn
}

// attempt writes once, within the writer's timeout, and reports whether the write was acknowledged. A success ends the
// current gap in the writes of the key's group.
func (w *writer) attempt(conn Conn) bool {
	ctx, cancel := context.WithTimeout(context.Background(), w.limit)
	defer cancel()
	if err := conn.Write(ctx); err != nil {
		w.failed.Add(1)
		return false
	}
	w.writers.pulses[w.key.Group].Beat(time.Now())
	w.acked.Add(1)
	return true
}
