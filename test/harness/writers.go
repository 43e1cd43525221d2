package harness

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/failover"
	"github.com/katakv/katakv/internal/lab/workload"
)

// writerCount is so many that each shard has several.
const writerCount = 64

// writes are the commands of the writers, in turn.
var writes = []check.Kind{check.Set, check.IncrBy, check.Append}

// writer runs a [workload.Writer] through any node. Its fields belong to its goroutine while it runs, except Acked.
type writer struct {
	workload.Writer
	shard katakv.ShardID

	Acked    atomic.Int64      // acknowledged attempts
	errors   map[string]int    // how often each kind of failure was met
	examples map[string]string // one text of each
}

// Writers are clients on keys that are spread over all shards.
type Writers struct {
	All     []*writer
	addrs   []string
	Options client.Options // of their connections
	running *failover.Writers
}

// NewWriters makes writers on fresh keys; prefix tells the keys of several tests apart.
func NewWriters(view *adminapi.ClusterView, prefix string) *Writers {
	ws := &Writers{}
	for _, n := range view.Nodes {
		ws.addrs = append(ws.addrs, n.Addresses.Plain)
	}
	var shards []adminapi.ShardRow
	for _, s := range view.Shards {
		if s.Slots != nil {
			shards = append(shards, s)
		}
	}
	for i := range writerCount {
		s := shards[i%len(shards)]
		ws.All = append(ws.All, &writer{
			Writer: workload.Writer{
				Key:  s.Slots.Key(fmt.Sprintf("%s:%d", prefix, i)),
				Kind: writes[(i+i/len(shards))%len(writes)], // two writers of a shard differ
			},
			shard: s.ID, errors: map[string]int{}, examples: map[string]string{},
		})
	}
	return ws
}

// Avoid keeps writers that have not started from one address.
func (ws *Writers) Avoid(addr string) {
	ws.addrs = slices.DeleteFunc(ws.addrs, func(a string) bool { return a == addr })
}

// Failures counts the attempts that were not acknowledged; the writers have been halted.
func (ws *Writers) Failures() int {
	n := 0
	for _, w := range ws.All {
		n += len(w.History) - int(w.Acked.Load())
	}
	return n
}

// Start lets all writers write until Halt. It may be called again after that.
func (ws *Writers) Start() {
	keys, byKey := make([]failover.Key, len(ws.All)), map[string]*writer{}
	for i, w := range ws.All {
		keys[i], byKey[w.Key] = failover.Key{Name: w.Key, Group: int(w.shard)}, w
	}
	ws.running = failover.Start(ws.addrs, keys, failover.Pace{}, func(ctx context.Context, addr, key string) (failover.Conn, error) {
		conn, err := client.Dial(context.WithoutCancel(ctx), addr, ws.Options) // it ends by itself, as an attempt does
		if err != nil {
			return nil, err
		}
		return &attempts{byKey[key], conn}, nil
	})
}

// Halt lets every writer finish its attempt and waits for all. It does nothing while they are halted.
func (ws *Writers) Halt() {
	if ws.running != nil {
		ws.running.Halt()
		ws.running = nil
	}
}

// WaitProgress waits until every writer has had count more acknowledgements.
func (ws *Writers) WaitProgress(t *testing.T, count int64) {
	t.Helper()
	want := make([]int64, len(ws.All))
	for i, w := range ws.All {
		want[i] = w.Acked.Load() + count
	}
	Eventually(t, func() error {
		for i, w := range ws.All {
			if got := w.Acked.Load(); got < want[i] {
				return fmt.Errorf("the writer of %s in shard %v has %d acknowledgements, want %d", w.Key, w.shard, got, want[i])
			}
		}
		return nil
	})
}

// attempts are what a writer does through one connection.
type attempts struct {
	*writer
	conn *client.Conn
}

// Broken implements [failover.Conn].
func (a *attempts) Broken() bool { return a.conn.Err() != nil }

// Close implements [failover.Conn].
func (a *attempts) Close() { _ = a.conn.Close() }

// Write writes once and notes the outcome. It is never cut off.
func (a *attempts) Write(context.Context) error {
	op := a.Next()
	op.Call = clock.Monotonic()
	value, err := a.conn.Do(context.Background(), op.Command()...)
	op.Return, op.Outcome = clock.Monotonic(), client.OutcomeOf(err)
	switch {
	case op.Outcome == katakv.OutcomeUnknown:
		op.Return = check.Never
	case err == nil && a.Kind == check.Set:
		op.Reply = check.Reply{Kind: check.OK}
	case err == nil:
		op.Reply = check.Reply{Kind: check.Int, Int: value.Int}
	}
	a.History = append(a.History, op)
	if err != nil {
		a.countFailure(err)
		return err
	}
	a.Acked.Add(1)
	return nil
}

// countFailure counts a failure by its kind.
func (w *writer) countFailure(err error) {
	kind := "connection"
	if reply := (*client.ReplyError)(nil); errors.As(err, &reply) {
		kind = reply.Prefix
	}
	w.errors[kind]++
	w.examples[kind] = err.Error()
}

// Check reads every key through every node and judges it; the writers have been halted.
func (ws *Writers) Check(t *testing.T) {
	t.Helper()
	for _, addr := range ws.addrs {
		conn := DialWith(t, addr, ws.Options)
		for _, w := range ws.All {
			var final check.Reply
			if value := Do(t, conn, "GET", w.Key); !value.IsNull() {
				final = check.Reply{Kind: check.Bulk, Bulk: value.Text()}
			}
			if err := w.Check(final); err != nil {
				t.Errorf("read through %s: %v", addr, err)
			}
		}
	}
	ws.checkErrors(t)
}

// checkErrors reports the failures that the writers met. A node that names an internal failure has a fault.
func (ws *Writers) checkErrors(t *testing.T) {
	t.Helper()
	counts, examples := map[string]int{}, map[string]string{}
	var acked int64
	for _, w := range ws.All {
		acked += w.Acked.Load()
		for kind, count := range w.errors {
			counts[kind] += count
		}
		maps.Copy(examples, w.examples)
	}
	t.Logf("%d writes acknowledged, failures: %v", acked, counts)
	for _, kind := range slices.Sorted(maps.Keys(examples)) {
		t.Logf("such as: %s", examples[kind])
	}
	if text, ok := examples["ERR"]; ok {
		t.Errorf("a node answered with a failure of its own: %s", text)
	}
}

// TakeGaps returns the longest gap of each shard since the last call.
func (ws *Writers) TakeGaps() map[katakv.ShardID]time.Duration {
	gaps := map[katakv.ShardID]time.Duration{}
	for group, gap := range ws.running.Gaps() {
		gaps[katakv.ShardID(group)] = gap
	}
	return gaps
}
