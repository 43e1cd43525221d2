package lock_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/client/lock"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/katakvtest"
)

const (
	key = "lock"
	// patience only detects hangs.
	patience = time.Minute
)

// lasting outlives the test, so a waiter can only get the lock by seeing its release.
var lasting = lock.Options{TTL: time.Hour}

// fixture is a node of one test.
type fixture struct {
	*katakvtest.Node
	t   *testing.T
	ctx context.Context
	c   client.Commands
}

func start(t *testing.T) fixture {
	t.Parallel()
	node := katakvtest.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return fixture{node, t, ctx, node.Client.Commands}
}

// want checks that an error matches another, or that both are nil.
func (f fixture) want(what string, got, want error) {
	f.t.Helper()
	if !errors.Is(got, want) {
		f.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (f fixture) open(user string) *client.Client {
	f.t.Helper()
	config := client.Config{Addresses: []string{f.ClusterAddr}, User: user, Password: user}
	c, err := client.Open(f.ctx, config)
	f.want("Open", err, nil)
	f.t.Cleanup(c.Close)
	return c
}

func (f fixture) acquire(c client.Commands, options lock.Options) *lock.Lock {
	f.t.Helper()
	l, err := lock.Acquire(f.ctx, c, key, options)
	f.want("Acquire", err, nil)
	return l
}

func (f fixture) do(args ...any) client.Value {
	f.t.Helper()
	reply, err := f.c.Do(f.ctx, args...)
	f.want(fmt.Sprint(args...), err, nil)
	return reply
}

func (f fixture) holder() lock.Holder {
	f.t.Helper()
	holder, err := lock.CurrentHolder(f.ctx, f.c, key)
	f.want("CurrentHolder", err, nil)
	return holder
}

func (f fixture) writeGuarded(l *lock.Lock) error {
	var b client.Batch
	l.Guard(&b)
	b.Incr("guarded")
	_, err := f.c.Transact(f.ctx, &b)
	return err
}

func (f fixture) awaitEnd(l *lock.Lock, cause error) {
	f.t.Helper()
	select {
	case <-l.Context().Done():
	case <-f.ctx.Done():
	}
	f.want("the cause of the lock's context", context.Cause(l.Context()), cause)
}

// startWaiter calls Acquire in the background, and returns once that watches the lock.
func (f fixture) startWaiter(ctx context.Context, c client.Commands) (result func() (*lock.Lock, error)) {
	f.t.Helper()
	result = sync.OnceValues(func() (*lock.Lock, error) { return lock.Acquire(ctx, c, key, lasting) })
	go func() { _, _ = result() }()
	f.awaitWatches(1)
	return result
}

func (f fixture) awaitWatches(want int) {
	f.t.Helper()
	require.Eventually(f.t, patience, func() error {
		info := f.do("INFO", "clients").Text()
		if !strings.Contains(info, fmt.Sprintf("\nblocked_clients:%d\r", want)) {
			return fmt.Errorf("want %d blocked clients in %s", want, info)
		}
		return nil
	})
}

func TestTryAcquireAndRelease(t *testing.T) {
	f := start(t)
	first, err := lock.TryAcquire(f.ctx, f.c, key, lock.Options{Name: "first of two"})
	f.want("TryAcquire", err, nil)
	holder, ttl := f.holder(), time.Duration(f.do("PTTL", key).Int)*time.Millisecond
	if holder.Name != "first of two" || ttl <= 0 || ttl > lock.DefaultTTL {
		t.Errorf("got the holder %+v and the TTL %v", holder, ttl)
	}
	_, err = lock.TryAcquire(f.ctx, f.c, key, lasting)
	f.want("TryAcquire of a held lock", err, lock.ErrHeld)
	_, err = lock.TryAcquire(f.ctx, f.c.With(client.Database(2)), key, lasting)
	f.want("TryAcquire in another database", err, nil)

	f.want("Release", first.Release(f.ctx), nil)
	f.awaitEnd(first, lock.ErrReleased)
	if f.holder().IsHeld() {
		t.Error("a released lock has a holder")
	}
	second := f.acquire(f.c, lock.Options{Name: holder.Name})
	f.want("a second Release", first.Release(f.ctx), nil)
	f.want("a write of the first holder", f.writeGuarded(first), client.ErrConditionFailed)
	f.want("a write of the second holder", f.writeGuarded(second), nil)
	if second.Token() <= first.Token() || f.holder() == holder {
		t.Errorf("got the token %v after %v, and the holder %+v after %+v", second.Token(), first.Token(), f.holder(), holder)
	}
}

func TestLockOutlivesTheContextOfAcquire(t *testing.T) {
	f := start(t)
	type name struct{}
	ctx, cancel := context.WithCancel(context.WithValue(f.ctx, name{}, "value"))
	l, err := lock.Acquire(ctx, f.c, key, lasting)
	cancel()
	f.want("Acquire", err, nil)
	f.want("the lock's context", l.Context().Err(), nil)
	if l.Context().Value(name{}) != "value" {
		t.Error("the lock's context lacks the caller's value")
	}
	f.want("Release with an ended context", l.Release(ctx), nil)
	if f.holder().IsHeld() {
		t.Error("the lock is still held")
	}
}

func TestRenewalKeepsTokenAndGuard(t *testing.T) {
	f := start(t)
	l := f.acquire(f.c, lock.Options{TTL: 4 * time.Second})
	token := l.Token()
	for event, err := range f.c.WatchKey(f.ctx, key) {
		f.want("WatchKey", err, nil)
		if event.Revision > token {
			break
		}
	}
	f.want("a write after a renewal", f.writeGuarded(l), nil)
	ttl := f.do("PTTL", key).Int
	if l.Token() != token || ttl <= 0 {
		t.Errorf("got the token %v and a TTL of %d ms, want %v and a TTL", l.Token(), ttl, token)
	}
}

func TestLostLockLeavesItsSuccessorAlone(t *testing.T) {
	f := start(t)
	for _, ttl := range []time.Duration{lock.MinTTL, time.Hour} { // the holder notices the loss, or does not
		lost := f.acquire(f.c, lock.Options{TTL: ttl})
		f.do("DEL", key)
		successor := f.acquire(f.c, lasting)
		if ttl == lock.MinTTL {
			f.awaitEnd(lost, lock.ErrLost)
		}
		f.want("a write of the former holder", f.writeGuarded(lost), client.ErrConditionFailed)
		f.want("Release of the former holder", lost.Release(f.ctx), lock.ErrLost)
		f.want("its second Release", lost.Release(f.ctx), nil)
		f.want("Release of the successor", successor.Release(f.ctx), nil)
	}
}

func TestLockOfAClosedClientExpires(t *testing.T) {
	f := start(t)
	c := f.open("")
	abandoned := f.acquire(c.Commands, lock.Options{TTL: 300 * time.Millisecond})
	c.Close()
	successor := f.acquire(f.c, lasting)
	f.awaitEnd(abandoned, lock.ErrLost)
	f.want("Release", abandoned.Release(f.ctx), client.ErrClosed)
	if successor.Token() <= abandoned.Token() {
		t.Errorf("got the token %v after %v", successor.Token(), abandoned.Token())
	}
	_, err := lock.Acquire(f.ctx, c, key, lasting)
	f.want("Acquire", err, client.ErrClosed)
	_, err = lock.CurrentHolder(f.ctx, c, key)
	f.want("CurrentHolder", err, client.ErrClosed)
}

// A node deletes the expired keys of a quiet slot only every 15 s. Waiters that depended on that would exceed the patience.
func TestWaiterNeedsNoDeletionOfAnExpiredLock(t *testing.T) {
	f := start(t)
	for range 8 {
		f.do("SET", key, "crashed holder", "PX", 100)
		l := f.acquire(f.c, lasting)
		f.want("Release", l.Release(f.ctx), nil)
	}
}

func TestHolderWhoseRenewalsFailGivesUp(t *testing.T) {
	f := start(t)
	f.do("ACL", "SETUSER", "app", "on", ">app", "~*", "+@all")
	l := f.acquire(f.open("app").Commands, lock.Options{TTL: 300 * time.Millisecond})
	f.do("ACL", "SETUSER", "app", "resetkeys")
	f.awaitEnd(l, lock.ErrLost)
}

func TestWaiterEnds(t *testing.T) {
	f := start(t)
	held := f.acquire(f.c, lasting)
	f.do("ACL", "SETUSER", "app", "on", ">app", "~*", "+@all")
	ctx, cancel := context.WithCancel(f.ctx)
	closed := f.open("")
	for _, test := range []struct {
		ctx  context.Context
		c    client.Commands
		end  func()
		want error
	}{
		{ctx, f.c, cancel, context.Canceled},
		{f.ctx, closed.Commands, closed.Close, client.ErrClosed},
		{f.ctx, f.open("app").Commands, func() {
			f.do("ACL", "SETUSER", "app", "resetkeys")
			f.do("PEXPIRE", key, time.Hour.Milliseconds())
		}, &katakv.Error{Code: katakv.CodeNoPermission}},
	} {
		result := f.startWaiter(test.ctx, test.c)
		test.end()
		_, err := result()
		f.want("Acquire", err, test.want)
		f.awaitWatches(0)
	}
	f.want("Release", held.Release(f.ctx), nil)
	_, err := lock.Acquire(ctx, f.c, key, lasting)
	f.want("Acquire of a free lock with an ended context", err, context.Canceled)
	if f.holder().IsHeld() {
		t.Error("a waiter that has ended holds the lock")
	}
}

func TestKeyOfAnotherProgramBlocksTheLock(t *testing.T) {
	f := start(t)
	for _, command := range [][]any{{"SET", key, ""}, {"SET", key, " x"}, {"RPUSH", key, "x"}} {
		f.do(command...)
		holder, err := lock.CurrentHolder(f.ctx, f.c, key)
		if command[0] == "RPUSH" {
			f.want("CurrentHolder of a list", err, &katakv.Error{Code: katakv.CodeWrongType})
		} else if !holder.IsHeld() {
			t.Errorf("after %q, the lock has no holder: %v", command, err)
		}
		result := f.startWaiter(f.ctx, f.c)
		f.do("DEL", key)
		l, err := result()
		f.want("Acquire", err, nil)
		f.want("Release", l.Release(f.ctx), nil)
		f.awaitWatches(0)
	}
}

func TestBadOptions(t *testing.T) {
	f := start(t)
	for _, test := range []struct {
		key     string
		options lock.Options
		words   string
	}{
		{key, lock.Options{TTL: -time.Second}, "too short"},
		{key, lock.Options{TTL: lock.MinTTL - 1}, "too short"},
		{key, lock.Options{Name: strings.Repeat("n", 4<<10+1)}, "name is over the limit"},
		{strings.Repeat("k", katakv.MaxKeyBytes+1), lasting, "not applied"},
	} {
		l, err := lock.Acquire(f.ctx, f.c, test.key, test.options)
		if l != nil || !strings.Contains(fmt.Sprint(err), test.words) {
			t.Errorf("got %.200v, want %q", err, test.words)
		}
	}
	longest := f.acquire(f.c, lock.Options{Name: strings.Repeat("n", 4<<10)})
	f.want("a write with the longest name", f.writeGuarded(longest), nil)
}

func TestObserve(t *testing.T) {
	f := start(t)
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	next, stop := iter.Pull2(lock.Observe(ctx, f.c, key))
	defer stop()
	wantCurrent := func(name string) {
		t.Helper()
		got, err, _ := next()
		f.want("Observe", err, nil)
		if got != f.holder() || got.Name != name {
			t.Fatalf("got %+v, want %+v with the name %q", got, f.holder(), name)
		}
	}
	wantCurrent("")
	for _, name := range []string{"a", "b c"} {
		l := f.acquire(f.c, lock.Options{TTL: time.Hour, Name: name})
		wantCurrent(name)
		f.do("PEXPIRE", key, time.Hour.Milliseconds()) // like a renewal, which is no change of the holder
		f.want("Release", l.Release(f.ctx), nil)
		wantCurrent("")
	}
	cancel()
	_, err, _ := next()
	f.want("Observe", err, context.Canceled)
	_, _, hasMore := next()
	if hasMore {
		t.Error("Observe continues after an error")
	}
}

// The contenders increment a counter by an unguarded read and write, so any overlap of two holders loses an increment.
func TestManyContenders(t *testing.T) {
	f := start(t)
	const contenders, turns = 20, 5
	tokens := make([]katakv.Revision, contenders*turns)
	var mu sync.Mutex
	takeTurn := func() error {
		l, err := lock.Acquire(f.ctx, f.c, key, lasting)
		if err != nil {
			return err
		}
		value, readErr := f.c.Get(f.ctx, "count")
		count, parseErr := strconv.Atoi(string(value))
		mu.Lock()
		tokens[count] = l.Token()
		mu.Unlock()
		writeErr := f.c.Set(f.ctx, "count", []byte(strconv.Itoa(count+1)))
		return errors.Join(readErr, parseErr, writeErr, l.Release(f.ctx))
	}
	f.do("SET", "count", 0)
	var running sync.WaitGroup
	for range contenders {
		running.Go(func() {
			for range turns {
				err := takeTurn()
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	if !slices.IsSorted(tokens) || len(slices.Compact(tokens)) != contenders*turns {
		t.Errorf("want %d rising tokens, got %v", contenders*turns, tokens)
	}
	f.awaitWatches(0)
}

func TestALockThatCouldNotBeReleasedIsNotTaken(t *testing.T) {
	f := start(t)
	f.do("ACL", "SETUSER", "app", "on", ">app", "~*", "+@all", "-del")
	_, err := lock.Acquire(f.ctx, f.open("app"), key, lasting)
	f.want("Acquire", err, client.ErrNotApplied)
	if got := f.holder(); got.IsHeld() {
		t.Errorf("got the holder %v", got)
	}
}

func TestTheCallersRequestIDIsNotUsed(t *testing.T) {
	f := start(t)
	l := f.acquire(f.c.With(client.RequestID("id")), lasting)
	f.want("Release", l.Release(f.ctx), nil)
}
