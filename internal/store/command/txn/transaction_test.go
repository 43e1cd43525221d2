package txn_test

import (
	"bytes"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// commands returns operations as a connection collects them: nobody has checked their options.
func commands(t *testing.T, lines ...string) []command.Operation {
	t.Helper()
	var ops []command.Operation
	for _, line := range lines {
		spec, err := command.Resolve(commandtest.Split(line))
		if err != nil {
			t.Fatal(err)
		}
		ops = append(ops, command.Operation{Spec: spec, Args: commandtest.Split(line)})
	}
	return ops
}

func TestTransactionAsOneOperation(t *testing.T) {
	seen := []txn.Watched{{Key: []byte("w"), Revision: 7}, {Key: []byte("absent")}}
	for _, tt := range []struct {
		name            string
		transaction     txn.Transaction
		writes, oneSlot bool
	}{
		{"reads", txn.Transaction{DB: 1, Commands: commands(t, "GET a", "MGET b c")}, false, true},
		{"writes", txn.Transaction{DB: 1, Watched: seen, Commands: commands(t, "GET a", "SET a x NONSENSE", "MSET a 1 b")}, true, true},
		{"only watches", txn.Transaction{DB: 16, Watched: seen}, false, true},
		{"one tag", txn.Transaction{Commands: commands(t, "GET {t}a", "SET {t}b 1")}, true, true},
		{"several slots", txn.Transaction{Commands: commands(t, "GET a", "GET b")}, false, false},
		{"watched elsewhere", txn.Transaction{Watched: seen[:1], Commands: commands(t, "GET a")}, false, false},
		{"an empty key", txn.Transaction{Commands: []command.Operation{{Spec: commands(t, "GET a")[0].Spec, Args: commandtest.List("get", "")}}}, false, true},
	} {
		op, oneSlot := tt.transaction.Operation()
		if oneSlot != tt.oneSlot || op.Writes() != tt.writes || op.NumKeys() != 1 || op.DB != tt.transaction.DB {
			t.Errorf("%s: got %+v, one slot %v", tt.name, op, oneSlot)
		}
		if got, rest, err := command.DecodeOperation(command.AppendOperation(nil, &op)); err != nil || len(rest) > 0 || !commandtest.SameOperation(&got, &op) {
			t.Errorf("%s: got %q from its binary form, %v", tt.name, got.Args, err)
		}
	}
}

// TestTransactionFromAnotherNode takes apart what no node should send.
func TestTransactionFromAnotherNode(t *testing.T) {
	for _, args := range [][]string{
		{"transaction", "k"},
		{"transaction", "k", "x"},
		{"transaction", "k", "-1"},
		{"transaction", "k", "1", "w"},
		{"transaction", "k", "1", "w", "-7"},
		{"transaction", "k", "4000000000", "w", "7"},
		{"transaction", "k", "0", "0"},
		{"transaction", "k", "0", "3", "get", "k"},
		{"transaction", "k", "0", "2", "get", "k", "1"},
		{"transaction", "k", "0", "1", "get"},
		{"transaction", "k", "0", "1", "ping"},
		{"transaction", "k", "0", "3", "cluster", "countkeysinslot", "1"},
		{"transaction", "k", "0", "6", "kata", "once", "id", "set", "k", "v"},
		{"transaction", "k", "0", "3", "transaction", "k", "0"},
		{"transaction", "k", "1", string(make([]byte, 1<<17)), "7"},
		{"transaction", "k", "0", "2", "get", string(make([]byte, 1<<17))},
		{"readtransaction", "k", "0", "3", "set", "k", "v"},
	} {
		if op, _, err := command.DecodeOperation(commandtest.Encoded(args...)); err == nil {
			t.Errorf("%.100q: got %.100q", args, op.Args)
		}
	}
}

// FuzzTransaction executes whatever passes for a transaction that comes from another node.
func FuzzTransaction(f *testing.F) {
	f.Add([]byte("transaction k 1 w 7 3 set k v 2 get k"))
	f.Add([]byte("readtransaction k 0 3 mget a b"))
	f.Fuzz(func(t *testing.T, line []byte) {
		op, _, err := command.DecodeOperation(command.AppendOperation(nil, &command.Operation{Args: bytes.Split(line, []byte(" "))}))
		if err != nil {
			return
		}
		s := commandtest.NewStore(t)
		s.Records["k"] = kata.Record{Revision: 1, Value: []byte("12")}
		s.Run(&op)
	})
}

// TestTransactionStaysInternal though one of its texts could be the name of a command that executes a script.
func TestTransactionStaysInternal(t *testing.T) {
	whole := txn.Transaction{Commands: commands(t, "hset h evaluated 1", "persist h")}
	op, _ := whole.Operation()
	op.Internal = true
	txn.EachScript(&op, func(*command.Operation) { t.Error("there is no script in it") })
	if !op.Internal || len(txn.Of(&op).Commands) != 2 {
		t.Errorf("got %+v", op)
	}
}
