package coordinator_test

import (
	"bytes"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// TestReplies executes transactions of one client after the other. Keys without a common hash tag are in several slots.
func TestReplies(t *testing.T) {
	w := newWorld(1, 1)
	for _, tt := range []struct{ commands, want string }{
		{"MSET a 1 b 2 c 3", "OK"},
		{"MGET c a b a", "[3 1 2 1]"},
		{"INCRBY a 2; MGET a b; APPEND b x", "3 [3 2] 2"},
		{"MSETNX d 1 a 5", "0"},
		{"MGET d a", "[ 3]"},
		{"MSETNX d 1 e 5", "1"},
		{"MGET d e", "[1 5]"},
		{"MSETNX f 1 g 5; GET a", "CROSSSLOT"},
		{"RENAME a b", "CROSSSLOT"},
		{"GET a; EVAL 1 0", "CROSSSLOT"},
		{"MSET a 1 b; INCRBY a 1", "error 4"},
		{"MSET a 1 b", "error"},
		{"MSETNX x 1 y", "error"},
		{"SET a 1; SET b 2; SET a 3; INCRBY a 1; SET a 6; SET c 7; MGET a b c", "OK OK OK 4 OK OK [6 2 7]"},
	} {
		tx := &coordinator.Transaction{RepeatUntil: time.Hour, Deadline: time.Hour}
		for text := range strings.SplitSeq(tt.commands, "; ") {
			args := bytes.Fields([]byte(text))
			op, err := command.Parse(args)
			if err != nil { // as after MULTI, where nobody has checked the options
				op.Args = args
				op.Spec, _ = command.Resolve(args)
			}
			tx.Commands = append(tx.Commands, op)
		}
		done := false
		w.start(w.nodes[0], tx, func() { done = true })
		if !w.runUntil(time.Minute, func() bool { return done }) {
			t.Fatalf("%s: no answer", tt.commands)
		}
		var got []string
		for i := range tx.Replies {
			got = append(got, describe(&tx.Replies[i]))
		}
		if tx.Err != nil {
			got = []string{tx.Err.Prefix()}
		}
		if text := strings.Join(got, " "); text != tt.want || tx.Changed {
			t.Errorf("%s: got %s, want %s", tt.commands, text, tt.want)
		}
	}
}

func describe(r *command.Reply) string {
	switch r.Kind {
	case command.ReplyOK:
		return "OK"
	case command.ReplyInt:
		return strconv.FormatInt(r.Int, 10)
	case command.ReplyArray:
		var all []string
		for i := range r.Array {
			all = append(all, describe(&r.Array[i]))
		}
		return "[" + strings.Join(all, " ") + "]"
	case command.ReplyError:
		return "error"
	}
	return string(r.Bulk)
}

// TestLargestCommand sends a DEL with as many keys as a command may have to one shard. With what a prepare adds, no node
// could decode it.
func TestLargestCommand(t *testing.T) {
	keys := slices.Repeat([][]byte{[]byte("a")}, katakv.MaxCommandArgs-1)
	keys[0] = []byte("b")
	tx := &coordinator.Transaction{Commands: []command.Operation{command.New("del", keys...)}, Deadline: time.Hour}
	c := coordinator.New(1, func(katakv.Slot) katakv.Slot { return 0 })
	if c.Start(1, tx); tx.Err == nil || tx.Err.Code != katakv.CodeTooLarge || len(c.Effects().Requests) > 0 {
		t.Errorf("got %v", tx.Err)
	}
}

// A division in advance yields the usual prepares, also after a split.
func TestDivision(t *testing.T) {
	shards := func(n katakv.Slot) func(katakv.Slot) katakv.Slot {
		return func(s katakv.Slot) katakv.Slot { return s - s%(katakv.SlotCount/n) }
	}
	var commands []command.Operation
	var watched []txn.WatchedIn
	for i := range 20 {
		commands = append(commands, command.New("del", []byte(strconv.Itoa(i))))
		watched = append(watched, txn.WatchedIn{Watched: txn.Watched{Key: []byte(strconv.Itoa(-i)), Revision: 7}})
	}
	for _, n := range []katakv.Slot{2, 4} {
		prepares := func(d *coordinator.Division) []command.Operation {
			c := coordinator.New(1, shards(n))
			c.Start(1, &coordinator.Transaction{Commands: commands, Watched: watched, Deadline: time.Hour, Alone: true, Division: d})
			return c.Effects().Requests[0].Operations
		}
		division, err := coordinator.Divide(commands, watched, shards(2))
		if got, want := prepares(division), prepares(nil); err != nil || len(got) != int(n) || !reflect.DeepEqual(got, want) {
			t.Errorf("%d shards: got %v, %v, want %v", n, got, err, want)
		}
	}
}
