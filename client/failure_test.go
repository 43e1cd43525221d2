package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
)

// wantOutcome checks that err has the outcome and not the other one, in all ways of asking.
func wantOutcome(t *testing.T, err error, want katakv.Outcome) {
	t.Helper()
	unknown, notApplied := errors.Is(err, client.ErrUnknown), errors.Is(err, client.ErrNotApplied)
	matches := unknown == (want == katakv.OutcomeUnknown) && notApplied == (want == katakv.OutcomeNotApplied)
	if !matches || client.OutcomeOf(err) != want {
		t.Errorf("matches ErrUnknown: %v, ErrNotApplied: %v; want outcome %v of: %v", unknown, notApplied, want, err)
	}
}

func TestOutcomeOfSeveralWrites(t *testing.T) {
	const full = "-OOM full\r\n"
	transfer := func() *client.Batch {
		b := new(client.Batch)
		b.IncrBy("a", -1)
		b.IncrBy("b", 1)
		return b
	}
	run := func(ctx context.Context, c client.Commands) error { return c.Run(ctx, transfer()) }
	transact := func(ctx context.Context, c client.Commands) error {
		_, err := c.Transact(ctx, transfer())
		return err
	}
	remove := func(ctx context.Context, c client.Commands) error {
		_, err := c.Delete(ctx, "a", "b")
		return err
	}
	mset := func(ctx context.Context, c client.Commands) error {
		return c.MSet(ctx, map[string][]byte{"a": nil, "b": nil})
	}
	expiring := func(ctx context.Context, c client.Commands) error {
		return c.With(client.ExpireIn(time.Hour)).MSet(ctx, map[string][]byte{"{t}a": nil, "{t}b": nil})
	}
	for _, tt := range []struct {
		name    string
		call    func(context.Context, client.Commands) error
		answers []string
		want    katakv.Outcome
	}{
		{"Run, the second fails", run, []string{":1\r\n", full}, katakv.OutcomeUnknown},
		{"Run, the first fails", run, []string{full, ":1\r\n"}, katakv.OutcomeUnknown},
		{"Run, the second is in doubt", run, []string{full, "-MINE no\r\n"}, katakv.OutcomeUnknown},
		{"Run, both fail", run, []string{full, full}, katakv.OutcomeNotApplied},
		{"Transact, the stored reply of an earlier release", transact, []string{"*2\r\n:1\r\n" + full}, katakv.OutcomeUnknown},
		{"Transact, rolled back", transact, []string{"-ROLLEDBACK operation 2 failed (full): full\r\n"}, katakv.OutcomeNotApplied},
		{"Delete, the second fails", remove, []string{":1\r\n", full}, katakv.OutcomeUnknown},
		{"MSet, the second fails", mset, []string{"+OK\r\n", full}, katakv.OutcomeUnknown},
		{"MSet, both fail", mset, []string{full, full}, katakv.OutcomeNotApplied},
		{"MSet with expiry, the second fails", expiring, []string{"*2\r\n+OK\r\n" + full}, katakv.OutcomeUnknown},
		{"MSet with expiry, both fail", expiring, []string{"*2\r\n" + full + full}, katakv.OutcomeNotApplied},
		{"MSet with expiry, refused", expiring, []string{full}, katakv.OutcomeNotApplied},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := startScripted(t, 1, false)
			c := f.open(nil)
			f.on(inSequence("KATA ONCE", tt.answers...))
			err := tt.call(t.Context(), c.Commands)
			wantOutcome(t, err, tt.want)
			if !errors.Is(err, &katakv.Error{Code: katakv.CodeFull}) {
				t.Errorf("the cause is lost: %v", err)
			}
		})
	}
}

// Each slot's write has its own request id, so no single id makes a retry of the whole command safe.
func TestPartialWriteOffersNoRequestID(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil)
	for _, id := range []string{"", "chosen"} {
		commands := c.Commands
		if id != "" {
			commands = c.With(client.RequestID(id))
		}
		f.on(inSequence("KATA ONCE", ":1\r\n", "-OOM full\r\n"))
		_, err := commands.Delete(t.Context(), "a", "b")
		failure, ok := errors.AsType[*client.Error](err)
		if !ok || failure.RequestID != id {
			t.Errorf("got %#v, want the request id %q", err, id)
		}
	}
}

// A script can write, and then return an error with any prefix.
func TestOutcomeOfScriptErrors(t *testing.T) {
	for _, reply := range []string{"ERR insufficient funds", "WRONGTYPE no", "BUSY the lock is held", "TRYAGAIN later"} {
		synctest.Test(t, func(t *testing.T) {
			f := startInMemory(t, 1, false)
			c := f.open(nil)
			f.on(func(_ int, command string) string {
				if !strings.Contains(command, "EVAL") {
					return ""
				}
				return "-" + reply + "\r\n"
			})
			_, err := c.With(client.WithoutRequestID()).Do(t.Context(), "EVAL", "source", 1, "k")
			wantOutcome(t, err, katakv.OutcomeUnknown)
			if sent := f.take(); len(sent) != 1 {
				t.Errorf("%s: a script without a request id ran %d times", reply, len(sent))
			}
			_, err = c.Do(t.Context(), "EVAL", "source", 1, "k")
			wantOutcome(t, err, katakv.OutcomeUnknown)
			_, err = c.Do(t.Context(), "EVAL_RO", "source", 1, "k")
			wantOutcome(t, err, katakv.OutcomeNotApplied)
		})
	}
}

// An errgroup cancels its context with the error of the first call that failed.
func TestOutcomeIgnoresCauseOfContext(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil)
	f.on(inSequence("KATA ONCE", "-OOM full\r\n", "-MINE no\r\n"))
	notApplied := c.Set(t.Context(), "k", nil)
	unknown := c.Set(t.Context(), "k", nil)

	ctx, cancel := context.WithCancelCause(t.Context())
	f.on(func(int, string) string {
		cancel(notApplied)
		return hangUp
	})
	err := c.Set(ctx, "k", nil)
	wantOutcome(t, err, katakv.OutcomeUnknown)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}

	ctx, cancel = context.WithCancelCause(t.Context())
	cancel(unknown)
	wantOutcome(t, c.Set(ctx, "k", nil), katakv.OutcomeNotApplied)
}

func TestDebitBeforeFailureIsNotDenied(t *testing.T) {
	require.Integration(t)
	startCluster()
	ctx := t.Context()
	c, err := client.Open(ctx, client.Config{Addresses: addresses})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Set(ctx, "target", []byte("word")); err != nil {
		t.Fatal(err)
	}
	var transaction, pipeline client.Batch
	for _, b := range []*client.Batch{&transaction, &pipeline} {
		b.IncrBy("source", -1)
		b.IncrBy("target", 1)
	}
	_, err = c.Transact(ctx, &transaction)
	wantOutcome(t, err, katakv.OutcomeNotApplied)
	wantOutcome(t, c.Run(ctx, &pipeline), katakv.OutcomeUnknown)
	_, err = c.Do(ctx, "EVAL", "redis.call('DECR', KEYS[1]) return redis.error_reply('ERR no')", 1, "source")
	wantOutcome(t, err, katakv.OutcomeUnknown)
	balance, err := c.Get(ctx, "source")
	if string(balance) != "-2" || err != nil {
		t.Errorf("after two debits and a rollback: got %s, %v", balance, err)
	}
}
