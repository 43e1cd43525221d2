package keycopy

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strconv"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestFollowedExpiry(t *testing.T) {
	tests := []struct {
		command string
		expires int64
		known   bool
	}{
		{"HSET a f 1", 5, true},
		{"APPEND a x", 5, true},
		{"PEXPIREAT a 9", 9, true},
		{"PERSIST a", 0, true},
		{"SET a 1", 0, false},
		{"PSETEX a 100 1", 0, false},
		{"EXPIREAT a 9", 0, false},
	}
	for _, test := range tests {
		expires, known := expiryAfter(5, bytes.Fields([]byte(test.command)))
		if expires != test.expires || known != test.known {
			t.Errorf("%s: got %d, %v, want %d, %v", test.command, expires, known, test.expires, test.known)
		}
	}
}

// newCopying returns a worker that copies from one empty Redis to another, and connections to both.
func newCopying(t *testing.T) (w *worker, from, to Target) {
	t.Helper()
	source := remote.Server{Addr: require.Redis(t), Database: remote.AllDatabases}
	from, err1 := RedisTarget(t.Context(), source)
	to, err2 := RedisTarget(t.Context(), remote.Server{Addr: require.Redis(t)})
	found, err3 := findMasters(t.Context(), &source)
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	r := &run{config: Config{Source: source, Target: to, Database: remote.AllDatabases}, masters: found, queue: newQueue(1)}
	w = &worker{run: r, lane: r.queue.lanes[0], sources: map[*master]*remote.Conn{}}
	t.Cleanup(w.disconnect)
	return w, from, to
}

// TestLateChangeOfExpiredCollection executes a change that extended a collection's life at the source, after the
// collection has expired at the target.
func TestLateChangeOfExpiredCollection(t *testing.T) {
	w, from, to := newCopying(t)
	key := Key{0, "large"}
	hset := []any{"HSET", key.Name}
	const fields = 3000
	for i := range fields {
		hset = append(hset, "a field that is long "+strconv.Itoa(i), i)
	}
	if err := from.Do(t.Context(), 0, hset); err != nil {
		t.Fatal(err)
	}
	state := w.lane.setReplayed(key, true)
	*state = replayState{history: "h", offset: 1, expires: clock.Wall().UnixMilli() - 1} // so the target has no such key
	late := change{commands: [][][]byte{bytes.Fields([]byte("HSET large new 1"))}, history: "h", offset: 2}
	if _, err := w.processReplayed(t.Context(), []entry{{key: key, task: taskExecute, change: &late}}); err != nil {
		t.Fatal(err)
	}
	if got := to.Run(t.Context(), 0, [][]any{{"HLEN", key.Name}})[0]; got.Err != nil || got.Value.Int != fields {
		t.Errorf("the target has %d fields (%v), want %d", got.Value.Int, got.Err, fields)
	}
}

// TestDeletionBehindAComparison: a large key waits to be compared while it is read, and is deleted at the source after
// that. The deletion takes the place of the comparison, but is newer than what was read.
func TestDeletionBehindAComparison(t *testing.T) {
	w, _, to := newCopying(t)
	r, key := w.run, Key{0, "large"}
	if err := to.Do(t.Context(), 0, []any{"HSET", key.Name, "field", "value"}); err != nil {
		t.Fatal(err)
	}
	if err := r.queue.add(t.Context(), key, taskCheck); err != nil {
		t.Fatal(err)
	}
	*w.lane.setReplayed(key, true) = replayState{history: "h", offset: 1, read: r.queue.last()}
	if err := r.queue.addChange(t.Context(), key, nil); err != nil {
		t.Fatal(err)
	}
	if err := w.process(t.Context(), w.lane.tryTake(10)); err != nil {
		t.Fatal(err)
	}
	if n, err := to.Count(t.Context(), 0); n != 0 || err != nil {
		t.Errorf("the target still has %d keys (%v)", n, err)
	}
}

// forgetful is a target that refuses transactions with many commands, as a cluster refuses those with long replies.
type forgetful struct {
	Target
	most int
}

func (f forgetful) Transact(ctx context.Context, database int, commands [][]any) error {
	if len(commands) > f.most {
		return &client.ReplyError{Prefix: "ERR", Text: "ERR the value to be answered is over 64 KiB"}
	}
	return f.Target.Transact(ctx, database, commands)
}

// TestManyChangesOfALargeCollection executes more changes than the target takes at a time. Each counts once.
func TestManyChangesOfALargeCollection(t *testing.T) {
	to, err := RedisTarget(t.Context(), remote.Server{Addr: require.Redis(t)})
	if err != nil {
		t.Fatal(err)
	}
	key := Key{0, "large"}
	r := &run{config: Config{Target: forgetful{to, 100}, Database: remote.AllDatabases}, queue: newQueue(1)}
	w := &worker{run: r, lane: r.queue.lanes[0]}
	state := w.lane.setReplayed(key, true)
	state.history, state.offset = "h", 10
	var entries []entry
	const changes = 3000
	for i := range changes {
		push := bytes.Fields([]byte("RPUSH large " + strconv.Itoa(i)))
		c := change{commands: [][][]byte{push}, history: "h", offset: int64(1 + i)}
		entries = append(entries, entry{key: key, task: taskExecute, change: &c})
	}
	if err := w.executeOn(t.Context(), key, state, entries); err != nil {
		t.Fatal(err)
	}
	got := to.Run(t.Context(), 0, [][]any{{"LRANGE", key.Name, 0, -1}})[0]
	if got.Err != nil || len(got.Value.Elems) != changes-10 || state.offset != changes {
		t.Fatalf("got %d elements (%v), and offset %d", len(got.Value.Elems), got.Err, state.offset)
	}
	for i, e := range got.Value.Elems {
		if e.Text() != strconv.Itoa(10+i) {
			t.Fatalf("element %d is %s", i, e.Text())
		}
	}

	r.config.Target = forgetful{to, 0}
	one := change{commands: [][][]byte{bytes.Fields([]byte("LPOP large"))}, history: "h", offset: changes + 1}
	err = w.executeOn(t.Context(), key, state, []entry{{key: key, task: taskExecute, change: &one}})
	if !errors.Is(err, errReadAgain) {
		t.Errorf("a change that is never taken: got %v, want %v", err, errReadAgain)
	}
}

func TestFailoverEndsTheRun(t *testing.T) {
	source := remote.Server{Addr: require.Redis(t), Database: remote.AllDatabases}
	found, err := findMasters(t.Context(), &source)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := client.Dial(t.Context(), source.Addr, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	r := &run{masters: found}
	if err := newEvents(r, found.all[0]).checkFlushes(t.Context()); err != nil {
		t.Errorf("before the failover: %v", err)
	}
	host, port, _ := net.SplitHostPort(require.Redis(t))
	if _, err := conn.Do(t.Context(), "REPLICAOF", host, port); err != nil {
		t.Fatal(err)
	}
	for _, f := range []changeSource{newReplica(r, found.all[0], Position{}), newEvents(r, found.all[0])} {
		if err := f.catchUp(t.Context()); !errors.Is(err, errMoved) {
			t.Errorf("%T: got %v, want %v", f, err, errMoved)
		}
	}
}

// TestSourceIsDialledAgain ends the worker's connection to the source before each way of reading a key from there. The
// attempt may fail, and the next one must succeed.
func TestSourceIsDialledAgain(t *testing.T) {
	w, from, _ := newCopying(t)
	key := Key{0, "key"}
	if err := from.Do(t.Context(), 0, []any{"SET", key.Name, "value"}); err != nil {
		t.Fatal(err)
	}
	w.run.closed.Store(true) // else followed keys are compared later
	w.run.mu.suspects = map[Key]suspect{}
	for _, test := range []struct {
		name     string
		followed bool
		entry    entry
	}{
		{"a key", false, entry{key: key, task: taskChanged}},
		{"a key that is followed", true, entry{key: key, task: taskChanged, latest: 1}},
		{"a comparison of a key that is followed", true, entry{key: key, task: taskRecheck}},
		{"a part of a transaction", false, entry{key: key, task: taskWrite, written: []written{{key: key.Name}}}},
	} {
		w.lane.setReplayed(key, test.followed)
		batch := []entry{test.entry}
		conn, err := w.connect(t.Context(), w.run.masters.of(key.Name), 0)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
		if err := w.process(t.Context(), batch); err == nil {
			t.Errorf("%s: nothing was read", test.name)
		}
		if err := w.process(t.Context(), batch); err != nil {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}
