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
	f.on(inSequence("KATA ONCE", hangUp, "-UNKNOWN lost\r\n", "*3\r\n:8\r\n-ERR value is not an integer or out of range\r\n$-1\r\n"))
	var b client.Batch
	n, wrong, none := b.Incr("{u}n"), b.Incr("{u}word"), b.Get("{u}none")
	done, err := c.Transact(t.Context(), &b, client.Unchanged{Key: "{u}n", Revision: katakv.NewRevision(12, 3)}, client.Unchanged{Key: "{u}new"})
	if !done || err == nil || !strings.Contains(err.Error(), "1 of 3 parts failed") {
		t.Errorf("got %v, %v", done, err)
	}
	if n, err := n.Value(); n != 8 || err != nil {
		t.Errorf("got %d, %v", n, err)
	}
	if _, err := wrong.Value(); !errors.Is(err, client.ErrNotApplied) || !strings.Contains(err.Error(), "not an integer") {
		t.Errorf("got %v", err)
	}
	if value, err := none.Value(); value != nil || err != nil {
		t.Errorf("got %q, %v", value, err)
	}
	seen := f.take()
	if len(seen) != 3 || seen[0] != seen[1] || seen[1] != seen[2] ||
		!strings.HasSuffix(seen[0], " KATA TRANSACTION {u}n 2 {u}n 12-3 {u}new ABSENT 3 INCRBY {u}n 1 3 INCRBY {u}word 1 2 GET {u}none") {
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
