package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

// A transaction is sent again under one request id until its outcome is known, with the conditions of the first time.
func TestTransactionsAreSentAgain(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil)
	f.on(inSequence("KATA ONCE", hangUp, "-UNKNOWN lost\r\n", "-ROLLEDBACK operation 2 failed (wrong-type): no\r\n"))
	var b client.Batch
	n, _, _, _ := b.Incr("{u}n"), b.SAdd("{u}nothing"), b.Incr("{u}word"), b.Get("{u}none")
	b.Require("{u}n", client.IfAtLeast(-1))
	b.Require("{u}any", client.Condition{})
	done, err := c.Transact(t.Context(), &b, client.Unchanged{Key: "{u}n", Revision: katakv.NewRevision(12, 3)}, client.Unchanged{Key: "{u}new"})
	const want = `KATA TRANSACTION "{u}word": not applied after 3 attempts: command 3: WRONGTYPE no`
	if done || !errors.Is(err, &katakv.Error{Code: katakv.CodeWrongType}) || err.Error() != want {
		t.Errorf("got %v, %v", done, err)
	}
	if _, err := n.Value(); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("the command before the failed one has %v", err)
	}
	seen := f.take()
	if len(seen) != 3 || seen[0] != seen[1] || seen[1] != seen[2] ||
		!strings.HasSuffix(seen[0], " KATA TRANSACTION {u}n ROLLBACK 3 {u}n 12-3 {u}new ABSENT {u}n >=-1 3 INCRBY {u}n 1 3 INCRBY {u}word 1 2 GET {u}none") {
		t.Errorf("sent %q", seen)
	}
	if _, err := c.Transact(t.Context(), &b); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("a second time: got %v", err)
	}
}

func TestTransactionsThatAreNotExecuted(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil)
	for _, tt := range []struct {
		answer string
		want   error
	}{
		{"$-1\r\n", nil},
		{"-ROLLEDBACK condition 1 does not hold\r\n", nil},
		{"-ROLLEDBACK the condition of operation 1 does not hold\r\n", client.ErrConditionFailed},
		{"-ROLLEDBACK condition 2 does not hold\r\n", client.ErrNotApplied},
		{"-ERR KATA TRANSACTION: the number of watched keys is wrong\r\n", client.ErrNotApplied},
		{"-CROSSSLOT no\r\n", client.ErrNotApplied},
		{"*2\r\n:1\r\n:2\r\n", client.ErrUnknown},
		{"+OK\r\n", client.ErrUnknown},
	} {
		f.on(inSequence("KATA ONCE", tt.answer))
		var b client.Batch
		n := b.Incr("n")
		done, err := c.Transact(t.Context(), &b, client.Unchanged{Key: "n"})
		if done || !errors.Is(err, tt.want) {
			t.Errorf("%q: got %v, %v", tt.answer, done, err)
		}
		if _, err := n.Value(); err == nil || tt.want != nil && !errors.Is(err, tt.want) {
			t.Errorf("%q: the command has %v", tt.answer, err)
		}
	}
	f.take()
	if done, err := c.Transact(t.Context(), new(client.Batch)); !done || err != nil || len(f.take()) > 0 {
		t.Errorf("nothing at all: got %v, %v", done, err)
	}
}

func TestRunRefusesConditions(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil)
	f.take()
	var b client.Batch
	b.Incr("n")
	b.Require("n", client.IfAtMost(9))
	if err := c.Run(t.Context(), &b); !errors.Is(err, client.ErrNotApplied) || len(f.take()) > 0 {
		t.Errorf("got %v, want a refusal and no command", err)
	}
}

func TestConditionalWrites(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	applied := func(change client.Change, err error) (bool, error) { return change.Applied, err }
	check(t, "not a value", true)(applied(c.SetIf(ctx, "state", []byte("new"), client.IfNotValue(nil))))
	check(t, "another value", false)(applied(c.SetIf(ctx, "state", []byte("sent"), client.IfValue([]byte("paid")))))
	check(t, "the value", true)(applied(c.SetIf(ctx, "state", []byte("paid"), client.IfValue([]byte("new")))))

	var b client.Batch
	b.Set("other", nil)
	b.SetIf("state", []byte("new"), client.IfAbsent())
	done, err := c.Transact(ctx, &b)
	failure, ok := errors.AsType[*client.RollbackError](err)
	if done || !ok || *failure != (client.RollbackError{Command: 2, Key: "state", Err: client.ErrConditionFailed}) {
		t.Errorf("a failed SetIf: got %v, %v", done, err)
	}
	check(t, "the write before it", int64(0))(c.Exists(ctx, "other"))
	check(t, "no number", false)(applied(c.DeleteIf(ctx, "state", client.IfAtMost(1))))
	check(t, "deletion", true)(applied(c.DeleteIf(ctx, "state", client.IfValue([]byte("paid")))))
}
