package executor_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/router/routertest"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
)

// incrementBoth increments its keys, and returns the new value of the first.
const incrementBoth = "redis.call('incr', KEYS[2]) return redis.call('incr', KEYS[1])"

// fixture is an executor over two shards. The keys a and b are in different ones.
type fixture struct {
	routertest.Host
	t        *testing.T
	executor *executor.Executor
	replies  []string
	commits  int
	// beforeCommit sees each transaction, and returns true if it has answered it.
	beforeCommit func(*router.Batch) bool
	reserved     []string
}

func newFixture(t *testing.T) *fixture {
	m := &placement.Map{FeatureLevel: katakv.MaxFeatureLevel, Shards: []placement.Shard{
		{ID: 1, Slots: &slot.Range{Last: 8191}}, {ID: 2, Slots: &slot.Range{First: 8192, Last: katakv.SlotCount - 1}},
	}}
	m.Settings.MaxValueBytes = katakv.DefaultMaxValueBytes
	f := &fixture{t: t}
	f.Store, f.View = kvtest.New(t, m.Shards), router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 })
	f.Intercept = func(b *router.Batch) bool {
		for i := range b.Calls {
			if op := &b.Calls[i].Operation; op.Spec.Name == "reservekey" {
				f.reserved = append(f.reserved, string(op.Key(0)))
			}
		}
		if b.Atomic == nil {
			return false
		}
		f.commits++
		return f.beforeCommit != nil && f.beforeCommit(b)
	}
	f.executor = f.NewExecutor()
	return f
}

func operation(name string, words ...string) command.Operation {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return command.New(name, args...)
}

func script(source string, keys ...string) router.Batch {
	op := operation("eval", append([]string{source, fmt.Sprint(len(keys))}, keys...)...)
	return router.Batch{Atomic: &router.Atomic{}, Calls: []router.Call{{Operation: op}}}
}

// direct executes a command of another client.
func (f *fixture) direct(name string, words ...string) command.Reply {
	op := operation(name, words...)
	reply, _, _ := f.Store.Execute(&op)
	return reply
}

func (f *fixture) submit(batches ...router.Batch) {
	for _, b := range batches {
		at := len(f.replies)
		f.replies = append(f.replies, "unanswered")
		f.executor.Submit(b, func() {
			switch reply := &b.Calls[0].Reply; {
			case b.Atomic.Changed, reply.Kind == command.ReplyNil:
				f.replies[at] = "nil"
			case reply.Kind == command.ReplyError:
				f.replies[at] = strings.Fields(reply.Err.Error())[0]
			default:
				f.replies[at] = fmt.Sprint(reply.Int)
			}
		})
	}
}

// expect runs the executor, and checks the replies and the number of transactions since the last call.
func (f *fixture) expect(replies string, commits int) {
	f.t.Helper()
	f.Run()
	if got := strings.Join(f.replies, " "); got != replies || f.commits != commits {
		f.t.Fatalf("got %q with %d transactions, want %q with %d", got, f.commits, replies, commits)
	}
	f.replies, f.commits = nil, 0
}

func writesKey(b *router.Batch, key string) bool {
	return slices.ContainsFunc(b.Calls, func(c router.Call) bool { return string(c.Operation.Key(0)) == key })
}

func TestGroupDropsTheWritesOfAFailedScript(t *testing.T) {
	f := newFixture(t)
	f.submit(script(incrementBoth, "a", "b"), script("redis.call('incr', 'a') error('no')", "a", "b"),
		script(incrementBoth, "a", "c"))
	f.expect("1 ERR 2", 1)
}

func TestUndeclaredKeysJoinALane(t *testing.T) {
	f := newFixture(t)
	for range 4 {
		f.submit(script("redis.call('incr', 'b') return redis.call('incr', 'a')"))
	}
	f.expect("1 2 3 4", 2)
}

func TestResultsWithoutWritesAreValidated(t *testing.T) {
	for _, source := range []string{"return tonumber(redis.call('get', 'a'))", "assert(redis.call('get', 'a') == '7') return 7"} {
		f := newFixture(t)
		f.submit(script(incrementBoth, "a", "b"))
		f.expect("1", 1)
		f.direct("set", "a", "7")
		f.submit(script(source, "a", "b"))
		f.expect("7", 0)
	}
}

func TestOnlyContendedKeysStayReserved(t *testing.T) {
	f := newFixture(t)
	for i, commits := range []int{1, 2, 1, 1} {
		f.reserved = nil
		f.direct("incr", "a")
		f.submit(script(incrementBoth, "a", "b"))
		f.expect(fmt.Sprint(2*i+2), commits)
	}
	if !slices.Equal(f.reserved, []string{"a"}) {
		t.Errorf("got reservations of %q, want only a", f.reserved)
	}
	for i := range 20 {
		f.reserved = nil
		f.submit(script(incrementBoth, "a", "b"))
		f.expect(fmt.Sprint(9+i), 1)
	}
	if f.reserved != nil {
		t.Errorf("got reservations of %q long after the last conflict", f.reserved)
	}
}

func TestMembersFailSeparately(t *testing.T) {
	for code, want := range map[katakv.Code]string{katakv.CodeClusterDown: "CLUSTERDOWN", katakv.CodeFull: "OOM"} {
		f := newFixture(t)
		f.beforeCommit = func(b *router.Batch) bool {
			if writesKey(b, "c") {
				b.Refuse(katakv.Errorf(code, "refused"))
			}
			return b.Atomic.Err != nil
		}
		f.submit(script(incrementBoth, "a", "c"), script(incrementBoth, "a", "b"))
		f.expect(want+" 1", 3)
	}
}

func TestRequestIDsSurviveAnUnknownOutcome(t *testing.T) {
	f := newFixture(t)
	f.beforeCommit = func(b *router.Batch) bool {
		routertest.Execute(f.Store, *b)
		b.Refuse(katakv.Errorf(katakv.CodeUnknown, "lost"))
		return true
	}
	f.submit(script(incrementBoth, "a", "b"))
	for range 2 {
		b := script(incrementBoth, "a", "b")
		b.Atomic.Idempotent = &command.Idempotent{ID: []byte("id")}
		f.submit(b)
	}
	f.expect("UNKNOWN 2 2", 1)
}

func TestWatchedKeyThatWasRecreated(t *testing.T) {
	for _, nested := range []bool{false, true} {
		f := newFixture(t)
		watched := txn.WatchedAs([]byte("c"), f.direct("watchkeys", "c", "0").Array[0].Int)
		f.direct("set", "c", "1")
		f.direct("del", "c")
		b := script(incrementBoth, "a", "b")
		if op := &b.Calls[0].Operation; nested {
			*op, _ = (&txn.Transaction{Watched: []txn.Watched{watched}, Commands: []command.Operation{*op}}).Operation()
		} else {
			b.Atomic.Watched = []txn.WatchedIn{{Watched: watched}}
		}
		f.submit(b, script(incrementBoth, "a", "b"))
		f.expect("nil 1", 2)
	}
}

type goneClient struct{}

func (goneClient) Gone() bool { return true }

func TestWaitingMembersLeaveAStuckLane(t *testing.T) {
	f := newFixture(t)
	f.beforeCommit = func(b *router.Batch) bool {
		f.beforeCommit = nil
		abandoned := script(incrementBoth, "a", "b")
		abandoned.Client = goneClient{}
		f.submit(abandoned, script(incrementBoth, "a", "b"))
		f.Now += time.Second
		f.executor.Tick()
		if f.Run(); f.replies[2] != "1" {
			t.Errorf("got %q while the first lane is stuck", f.replies)
		}
		b.Refuse(katakv.Errorf(katakv.CodeClusterDown, "no leader"))
		return true
	}
	f.submit(script(incrementBoth, "a", "c"))
	f.expect("CLUSTERDOWN CLUSTERDOWN 1", 2)
}
