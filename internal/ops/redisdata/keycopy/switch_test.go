package keycopy

import (
	"bytes"
	"context"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestClosedSourceOpensAgain(t *testing.T) {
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
	write := func() error {
		_, err := conn.Do(t.Context(), "EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "key")
		return err
	}
	var last *run
	for range 2 { // the first switch is killed before it can open the source again
		last = &run{config: Config{Switch: &Switch{}}, masters: found}
		if err := last.closeSource(t.Context()); err != nil {
			t.Fatal(err)
		}
		if write() == nil {
			t.Error("the closed source takes a write of a script")
		}
	}
	follows := &run{masters: found}
	if follows.checkOpen(t.Context()) == nil {
		t.Error("an import goes on after the switch of another one")
	}
	if err := last.reopenSource(t.Context()); err != nil || len(last.config.Switch.Reopen) != 0 {
		t.Fatalf("got %v, and %v is left", err, last.config.Switch.Reopen)
	}
	if err := write(); err != nil {
		t.Errorf("after it was opened again: %v", err)
	}
	if err := follows.checkOpen(t.Context()); err != nil {
		t.Errorf("after it was opened again: %v", err)
	}
}

// TestCloseWithoutAnswer closes a source that loses its connection before it answers: it may be closed, so the switch
// must know how to open it.
func TestCloseWithoutAnswer(t *testing.T) {
	var server sync.WaitGroup
	defer server.Wait()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	server.Go(func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		in := make([]byte, 1024)
		for {
			n, err := conn.Read(in)
			if err != nil || bytes.Contains(in[:n], []byte("SET")) {
				return
			}
			_, _ = io.WriteString(conn, "*2\r\n$1\r\nx\r\n$1\r\n0\r\n")
		}
	})
	m := &master{Server: remote.Server{Addr: l.Addr().String()}}
	r := &run{config: Config{Switch: &Switch{}}, masters: &masters{all: []*master{m}}}
	if err := r.closeSource(t.Context()); err == nil || len(r.config.Switch.Reopen) != 1 {
		t.Errorf("got %v, and %v to open it again", err, r.config.Switch.Reopen)
	}
}

// named is a target that only has a name.
type named struct{ Target }

func (named) Name() string { return "the target" }

func TestNoSwitchWithoutRefusedKeys(t *testing.T) {
	r := &run{config: Config{Switch: &Switch{}, Target: named{}}}
	if err := r.checkRefused(); err != nil {
		t.Error(err)
	}
	r.mu.refused = map[Key]string{{3, "module"}: "ERR"}
	if err := r.checkRefused(); err == nil || !strings.Contains(err.Error(), `"module" in database 3`) {
		t.Errorf("got %v, want the key's name", err)
	}
	r.config.Switch.WithoutRefused = true
	if err := r.checkRefused(); err != nil {
		t.Error(err)
	}
}

func TestTooManyRefusedKeysEndTheRun(t *testing.T) {
	r := &run{config: Config{GiveUpAfter: DefaultGiveUpAfter}}
	r.mu.refused, r.mu.lastSuccess = map[Key]string{}, clock.Wall()
	refusal := remote.ParseError("-ERR unsupported")
	for i := range maxRefused {
		if err := r.recordRefusal(Key{Name: strconv.Itoa(i)}, refusal); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.recordRefusal(Key{Name: "0"}, refusal); err != nil {
		t.Errorf("a key that was rejected before: got %v, want that the run continues", err)
	}
	if err := r.recordRefusal(Key{Name: "one more"}, refusal); err == nil || r.failed(err) == nil {
		t.Errorf("got %v, want an error that is not retried", err)
	}
}

func TestManyChangesAreComparedDuringAPass(t *testing.T) {
	r := &run{
		config: Config{Save: func(State) error { return nil }}, queue: newQueue(1),
		masters: &masters{all: []*master{{changes: noChanges{}}}},
	}
	r.mu.jobs = []job{{Task: taskCheck}}
	r.queue.rotateDirty()
	for i := range maxDirtyKeys / 2 {
		r.queue.mu.dirty[Key{Database: i}] = 1
	}
	ctx, cancel := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	defer worker.Wait()
	defer cancel()
	worker.Go(func() {
		lane := r.queue.lanes[0]
		for {
			if _, err := lane.take(ctx, maxWaitingScanned); err != nil {
				return
			}
			lane.done()
			r.mu.Lock()
			r.mu.jobs = nil // the pass ends once changed keys are compared
			r.mu.Unlock()
		}
	})
	if err := r.waitForJobs(ctx); err != nil {
		t.Fatal(err)
	}
	if r.queue.dirtyHalfFull() {
		t.Error("the dirty keys fill up during a pass")
	}
}

// flaky is a follower whose source goes away before every other call.
type flaky struct {
	noChanges
	calls atomic.Int64
}

func (f *flaky) catchUp(context.Context) error {
	if f.calls.Add(1)%2 == 1 {
		return io.ErrUnexpectedEOF
	}
	return nil
}

func TestWaitsOfTheSwitchSurviveBrokenConnections(t *testing.T) {
	waits := map[string]func(*run) error{
		"passes":       func(r *run) error { return r.waitForJobs(t.Context()) },
		"changed keys": func(r *run) error { _, _, err := r.checkChanged(t.Context()); return err },
		"last changes": func(r *run) error { return r.finish(t.Context()) },
	}
	for name, wait := range waits {
		r := &run{
			config: Config{
				Save: func(State) error { return nil }, Switch: &Switch{WritersStopped: true},
				GiveUpAfter: DefaultGiveUpAfter,
			},
			queue: newQueue(1), masters: &masters{all: []*master{{changes: &flaky{}}}},
		}
		r.mu.lastSuccess = clock.Wall()
		if err := wait(r); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// restarting is a follower whose source loses its settings once, as by a restart.
type restarting struct {
	noChanges
	once   sync.Once
	source *remote.Conn
}

func (f *restarting) catchUp(ctx context.Context) (err error) {
	f.once.Do(func() { _, err = f.source.Do(ctx, "CONFIG", "SET", "min-slaves-to-write", 0) })
	return err
}

func TestSourceThatRestartsIsClosedAgain(t *testing.T) {
	source := remote.Server{Addr: require.Redis(t), Database: remote.AllDatabases}
	found, err := findMasters(t.Context(), &source)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := source.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	found.all[0].changes = &restarting{source: conn}
	r := &run{
		config: Config{
			Save: func(State) error { return nil }, OnNote: func(string) {}, Switch: &Switch{},
		},
		queue: newQueue(1), masters: found,
	}
	if err := r.finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Do(t.Context(), "SET", "key", 1); err == nil || len(r.config.Switch.Reopen) != 1 {
		t.Errorf("a write is answered %v, and %v opens the source again", err, r.config.Switch.Reopen)
	}
}
