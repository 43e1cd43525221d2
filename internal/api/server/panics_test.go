package server_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// panickingBackend panics for commands on the key "bug".
type panickingBackend struct{ *fakeBackend }

func (panickingBackend) check(batch router.Batch) {
	if op := &batch.Calls[0].Operation; op.NumKeys() > 0 && string(op.Key(0)) == "bug" {
		panic("planted")
	}
}

func (b panickingBackend) Run(ctx context.Context, batch router.Batch) {
	b.check(batch)
	b.fakeBackend.Run(ctx, batch)
}

func (b panickingBackend) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	b.check(*batch)
	return b.fakeBackend.StartBatch(ctx, batch, done)
}

func TestPanicClosesOnlyItsConnection(t *testing.T) {
	t.Cleanup(panics.Contain(slog.New(slog.DiscardHandler)))
	n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) { config.Backend = panickingBackend{b} })
	other := connect(t, n.address())
	for i, line := range []string{"GET bug", "BLPOP bug 0", "KATA JOURNEY INCR bug", "SET bug " + strings.Repeat("x", 500_000)} {
		c := connect(t, n.address())
		c.send(encode(strings.Fields(line)...))
		if _, err := c.receive(); err == nil || isTimeout(err) || panics.Count() != uint64(i+1) {
			t.Fatalf("%.30s: got %v and %d panics, want a closed connection and %d", line, err, panics.Count(), i+1)
		}
	}
	require.Eventually(t, time.Minute, func() error {
		if n.Connections() != 1 {
			return errors.New("closed connections are still counted")
		}
		return nil
	})
	if info := other.do("INFO", "clients"); !strings.Contains(info, "blocked_clients:0") || inputHeld(t, other) != 0 {
		t.Errorf("got %s, want no blocked clients and no input held", info)
	}
}

// plantPanic makes a command panic after it has done its work.
func plantPanic(t *testing.T, name string) {
	spec, _ := command.Lookup([]byte(name))
	exec := spec.Exec
	t.Cleanup(func() { spec.Exec = exec })
	spec.Exec = func(tx command.Tx, args [][]byte) command.Reply {
		exec(tx, args)
		panic("planted")
	}
}

func TestPanicInCommandChangesNothing(t *testing.T) {
	t.Cleanup(panics.Contain(slog.New(slog.DiscardHandler)))
	for _, name := range []string{"strlen", "lpush", "append", "rename"} {
		plantPanic(t, name)
	}
	c := connect(t, startNode(t, router.Forward, nil).address())
	c.do("SET", "a", "1")
	state := func() string { return c.do("GET", "a") + c.do("EXISTS", "b", "{a}b") }
	want := state()
	const script = "EVAL redis.call('incr',KEYS[1])pcall(redis.pcall,'lpush',KEYS[2],1) 2 a "
	for _, lines := range []string{
		"STRLEN a", "LPUSH b x", "KATA ONCE id APPEND a x", "RENAME a {a}b", "RENAME a b", script + "{a}b", script + "b",
		"MULTI; INCR a; LPUSH {a}b x; EXEC", "MULTI; INCR a; LPUSH b x; EXEC",
	} {
		reply, before := "", panics.Count()
		for line := range strings.SplitSeq(lines, ";") {
			reply = c.do(strings.Fields(line)...)
		}
		if got := state(); !strings.Contains(reply, "a bug in KataKV") || got != want || panics.Count() == before {
			t.Errorf("%s: got %s and the keys %s, want a counted panic and %s", lines, reply, got, want)
		}
	}
}
