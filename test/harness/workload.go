package harness

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/testbed/require"
)

const (
	bankAccounts, bankBalance = 16, workload.Deposit
	chainLinks                = 12
	sessionKeys               = 50
	// sessionEpoch is in the year 2100, in milliseconds since 1970. Sessions expire after it.
	sessionEpoch = 4_102_444_800_000
)

// workloadLibrary appends an event whose id is the new value of a counter.
const workloadLibrary = `#!lua name=workload
redis.register_function('record', function(keys)
  local n = redis.call('INCR', keys[2])
  return redis.call('XADD', keys[1], n .. '-1', 'n', n)
end)
redis.register_function{function_name='recorded', flags={'no-writes'}, callback=function(keys)
  return redis.call('GET', keys[1]) or '0'
end}`

// Workload is an application whose invariants hold in every consistent copy of its data: a bank with cross-shard
// transfers, a chain of single-key writes, a reliable job queue, a stream that a function fills and a
// consumer group reads, keys with TTLs, and JSON documents if the server supports them. It runs on plain ports of
// KataKV and on a Redis, and keeps all its state in database 0, so it can continue on a copy.
//
//	LoadWorkload(t, addr)
//	w := StartWorkload(t, addr)
//	before := w.Advance(t)
//	// make a copy
//	CheckWorkload(t, addrOfTheCopy, before)
type Workload struct {
	t             *testing.T
	clients       sync.WaitGroup
	stopped       atomic.Bool
	expectsClosed atomic.Bool
	expectsLost   atomic.Bool
	// rounds counts the completed rounds of each client, and transient the errors after which a client went on.
	rounds    []*atomic.Int64
	transient atomic.Int64

	chain, taken, recorded, orders atomic.Int64
}

// WorkloadProgress has counters of a [Workload] that only grow. A copy that begins later has at least these values.
type WorkloadProgress struct{ Chain, Taken, Recorded, Orders int64 }

func accountKey(i int) string { return "account:" + strconv.Itoa(i) }
func chainKey(i int) string   { return "chain:" + strconv.Itoa(i) }
func sessionKey(i int) string { return "session:" + strconv.Itoa(i) }

// LoadWorkload writes the initial data of a [Workload].
func LoadWorkload(t *testing.T, addr string) {
	t.Helper()
	conn := Dial(t, addr)
	for i := range bankAccounts {
		Do(t, conn, "SET", accountKey(i), bankBalance)
	}
	loadJobs(t, conn)
	Do(t, conn, "XGROUP", "CREATE", "{events}log", "readers", "0", "MKSTREAM")
	Do(t, conn, "FUNCTION", "LOAD", workloadLibrary)
}

// StartWorkload starts the clients, spread over addrs. They run until Stop or the end of the test.
func StartWorkload(t *testing.T, addrs ...string) *Workload {
	t.Helper()
	w, seed := &Workload{t: t}, require.Seed(t)
	kinds := []func(*workloadClient) error{
		w.newTeller(0), w.newTeller(1), w.newTeller(2), w.extendChain, w.moveJobs, w.recordEvents, w.renewSession,
	}
	if createDocuments(t, addrs[0]) {
		kinds = append(kinds, w.editDocuments)
	}
	for i, round := range kinds {
		c := &workloadClient{
			ctx: t.Context(), conn: Dial(t, addrs[i%len(addrs)]), random: rand.New(rand.NewPCG(seed, uint64(i))),
		}
		rounds := new(atomic.Int64)
		w.rounds = append(w.rounds, rounds)
		w.clients.Go(func() { w.repeat(c, round, rounds) })
	}
	t.Cleanup(func() { w.Stop() })
	return w
}

// Advance waits until every client has completed some more rounds, and returns what was acknowledged by then.
func (w *Workload) Advance(t *testing.T) WorkloadProgress {
	t.Helper()
	var goals []int64
	for _, rounds := range w.rounds {
		goals = append(goals, rounds.Load()+3)
	}
	Eventually(t, func() error {
		for i, rounds := range w.rounds {
			if n := rounds.Load(); n < goals[i] {
				return fmt.Errorf("client %d has completed %d of %d rounds", i, n, goals[i])
			}
		}
		return nil
	})
	return w.progress()
}

// ExpectClosed lets the clients end without an error once the server refuses writes, as it does at a cutover.
func (w *Workload) ExpectClosed() { w.expectsClosed.Store(true) }

// ExpectLost lets the clients end without an error once their connections break.
func (w *Workload) ExpectLost() { w.expectsLost.Store(true) }

// Stop ends the clients, and returns what was acknowledged.
func (w *Workload) Stop() WorkloadProgress {
	first := !w.stopped.Swap(true)
	w.clients.Wait()
	if n := w.transient.Load(); first && n > 0 {
		w.t.Logf("the workload went on after %d transient errors", n)
	}
	return w.progress()
}

func (w *Workload) progress() WorkloadProgress {
	return WorkloadProgress{
		Chain: w.chain.Load(), Taken: w.taken.Load(), Recorded: w.recorded.Load(), Orders: w.orders.Load(),
	}
}

// repeat runs the rounds of one client. Every round keeps the invariants wherever it fails.
func (w *Workload) repeat(c *workloadClient, round func(*workloadClient) error, rounds *atomic.Int64) {
	for !w.stopped.Load() {
		err := round(c)
		switch {
		case err == nil:
			rounds.Add(1)
		case c.ctx.Err() != nil, w.expectsClosed.Load() && hasPrefix(err, "NOREPLICAS", "READONLY", "EXECABORT"):
			return
		case w.expectsLost.Load() && c.conn.Err() != nil:
			return
		case hasPrefix(err, "CLUSTERDOWN", "TRYAGAIN", "UNKNOWN"): // other tests share the CPUs
			w.transient.Add(1)
		default:
			w.t.Errorf("workload: %v", err)
			return
		}
	}
}

func hasPrefix(err error, prefixes ...string) bool {
	reply, ok := errors.AsType[*client.ReplyError](err)
	return ok && slices.Contains(prefixes, reply.Prefix)
}

type workloadClient struct {
	ctx    context.Context
	conn   *client.Conn
	random *rand.Rand
}

func (c *workloadClient) do(args ...any) (client.Value, error) {
	value, err := c.conn.Do(c.ctx, args...)
	if err != nil {
		err = fmt.Errorf("%v: %w", args[0], err)
	}
	return value, err
}

func (c *workloadClient) transact(commands ...[]any) error {
	_, err := c.exec(commands)
	return err
}

// exec executes commands between MULTI and EXEC. EXEC reports a command that was not queued.
func (c *workloadClient) exec(commands [][]any) (client.Value, error) {
	for _, args := range append([][]any{{"MULTI"}}, commands...) {
		if _, err := c.do(args...); err != nil && c.conn.Err() != nil {
			return client.Value{}, err
		}
	}
	return c.do("EXEC")
}

// extendChain writes the next number to one link after another. It repeats a number that the last link lacks.
func (w *Workload) extendChain(c *workloadClient) error {
	last, err := c.do("GET", chainKey(chainLinks-1))
	next := number(last) + 1
	for i := 0; i < chainLinks && err == nil; i++ {
		_, err = c.do("SET", chainKey(i), next)
	}
	if err == nil {
		w.chain.Store(next)
	}
	return err
}

// recordEvents adds an event, and on average reads fewer. It leaves every third one pending.
func (w *Workload) recordEvents(c *workloadClient) error {
	added, err := c.do("FCALL", "record", 2, "{events}log", "{events}count")
	if err != nil {
		return err
	}
	if w.recorded.Store(eventNumber(added)); eventNumber(added)%5 == 0 {
		return nil
	}
	read, err := c.do("XREADGROUP", "GROUP", "readers", "reader", "COUNT", 1, "STREAMS", "{events}log", ">")
	if err != nil {
		return err
	}
	id := read.Elems[0].Elems[1].Elems[0].Elems[0]
	if eventNumber(id)%3 == 0 {
		return nil
	}
	return c.transact([]any{"XACK", "{events}log", "readers", id.Text()}, []any{"INCR", "acknowledged"})
}

// renewSession sets a key's expiry and records it in a hash and a sorted set. It also writes a key that expires at once.
func (w *Workload) renewSession(c *workloadClient) error {
	key, expires := sessionKey(c.random.IntN(sessionKeys)), sessionEpoch+c.random.Int64N(1<<30)
	if err := c.transact([]any{"SET", key, expires, "PXAT", expires}, []any{"HSET", "sessions", key, expires},
		[]any{"ZADD", "expiries", expires, key}); err != nil {
		return err
	}
	_, err := c.do("SET", "fleeting", 1, "PX", 20)
	return err
}

// number returns a string as a number; 0 if it is missing.
func number(v client.Value) int64 {
	n, _ := strconv.ParseInt(v.Text(), 10, 64)
	return n
}

// eventNumber returns the first half of a stream id.
func eventNumber(id client.Value) (n int64) {
	_, _ = fmt.Sscanf(id.Text(), "%d-", &n) // 0 for anything else
	return n
}
