package search

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/internal/testbed/searchload"
	"github.com/katakv/katakv/test/harness"
)

// history runs a [searchload.Load] against real nodes.
type history struct {
	t     *testing.T
	began time.Time
	// mu guards load. A client holds it except while it waits for a reply.
	mu   sync.Mutex
	load searchload.Load

	clients          int
	own              *historyClient // for the test's goroutine
	running          sync.WaitGroup
	stopped          atomic.Bool
	writes, searches atomic.Int64
}

func newHistory(t *testing.T) *history {
	return &history{t: t, began: time.Now(), load: searchload.Load{Keys: harness.Sized(200, 1000)}}
}

func (h *history) now() time.Duration { return time.Since(h.began) }

// start runs clients on a cluster until stop.
func (h *history) start(c *localcluster.Cluster) {
	h.stopped.Store(false)
	h.own = h.newClient(c)
	l := &h.load
	for _, action := range []workload.Action{l.Write, l.Write, l.Write, l.Write, l.Search, l.Search, l.Read} {
		e := h.newClient(c)
		h.running.Go(func() {
			for !h.stopped.Load() {
				e.do(action)
				time.Sleep(time.Duration(e.user.Rand.IntN(20)) * time.Millisecond) // real time: paced load
			}
		})
	}
	h.t.Cleanup(h.stop)
	h.advance()
}

func (h *history) stop() {
	h.stopped.Store(true)
	h.running.Wait()
}

// advance waits until more writes and searches have succeeded.
func (h *history) advance() {
	h.t.Helper()
	harness.WaitForMore(h.t, int64(harness.Sized(150, 500)), "writes or searches", &h.writes, &h.searches)
}

// verify stops the clients, compares the indexes of a cluster with its keys, and checks the history.
func (h *history) verify(c *localcluster.Cluster) {
	h.t.Helper()
	h.stop()
	e := h.newClient(c)
	for _, read := range slices.Concat(h.load.FinalReads()...) {
		harness.Eventually(h.t, func() (err error) {
			e.do(func(user *workload.Client, _ func()) {
				read(user, func(ok bool) {
					if !ok {
						err = errors.Join(errors.New("a final read fails"), e.lastError)
					}
				})
			})
			return err
		})
	}
	h.check()
}

func (h *history) check() {
	h.t.Helper()
	if err := h.load.History.Check(); err != nil {
		h.t.Fatal(err)
	}
	h.t.Logf("%v: checked %d writes and %d searches", h.now(), h.load.Acknowledged, h.load.Searched)
}

// historyClient is a [workload.Driver] for plain ports. After a failure it continues with the next node.
type historyClient struct {
	history   *history
	user      workload.Client
	addrs     []string
	addrIndex int
	conn      *client.Conn
	lastError error
}

func (h *history) newClient(c *localcluster.Cluster) *historyClient {
	h.clients++
	e := &historyClient{history: h, addrIndex: h.clients}
	e.user = workload.Client{Driver: e, Number: h.clients, Rand: rand.New(rand.NewPCG(require.Seed(h.t), uint64(h.clients)))}
	for _, n := range c.Nodes {
		e.addrs = append(e.addrs, n.Plain)
	}
	h.t.Cleanup(e.disconnect)
	return e
}

func (e *historyClient) do(action workload.Action) {
	h := e.history
	h.mu.Lock()
	defer h.mu.Unlock()
	action(&e.user, func() {})
	h.writes.Store(int64(h.load.Acknowledged))
	h.searches.Store(int64(h.load.Searched))
}

func (e *historyClient) Fail(err error)    { e.history.t.Error(err) }
func (*historyClient) Logf(string, ...any) {}

// faultPrefixes begin the errors that faults may cause. The workload judges all others.
var faultPrefixes = []string{"TRYAGAIN", "CLUSTERDOWN", "UNKNOWN", "LOADING"}

func (e *historyClient) Send(request workload.Request, done func(workload.Result)) {
	h := e.history
	h.mu.Unlock()
	r := workload.Result{Call: h.now()}
	value, outcome, err := e.exchange(request.Commands)
	r.Return, r.Outcome, r.Reply = h.now(), outcome, harness.CheckerReply(value)
	refusal, refused := errors.AsType[*client.ReplyError](err)
	switch {
	case refused && !slices.Contains(faultPrefixes, refusal.Prefix):
		r.Outcome, r.Reply = katakv.OutcomeApplied, check.Reply{Kind: check.ReplyError, Error: refusal.Text}
	case err != nil:
		if e.lastError, r.Reply = err, (check.Reply{}); outcome == katakv.OutcomeUnknown {
			r.Return = check.Never
		}
		e.disconnect()
	}
	h.mu.Lock()
	done(r)
}

func (e *historyClient) exchange(commands []workload.Command) (value client.Value, _ katakv.Outcome, err error) {
	ctx := context.WithoutCancel(e.history.t.Context())
	if e.conn == nil {
		e.addrIndex++
		e.conn, err = client.Dial(ctx, e.addrs[e.addrIndex%len(e.addrs)], client.Options{Timeout: harness.Patience})
	}
	if len(commands) > 1 {
		commands = slices.Concat([]workload.Command{{"MULTI"}}, commands, []workload.Command{{"EXEC"}})
	}
	for _, command := range commands {
		if err != nil { // only the last command has an effect
			return value, katakv.OutcomeNotApplied, err
		}
		var args []any
		for _, word := range command {
			args = append(args, word)
		}
		value, err = e.conn.Do(ctx, args...)
	}
	return value, client.OutcomeOf(err), err
}

func (e *historyClient) disconnect() {
	if e.conn != nil {
		_ = e.conn.Close()
		e.conn = nil
	}
}
