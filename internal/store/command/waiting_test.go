package command_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/store/syntax"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func TestWaitOf(t *testing.T) {
	const list, sorted = command.TypeList, command.TypeSortedSet
	for line, want := range map[string]command.Wait{
		"BLPOP a b 1.5":          {Type: list, Keys: 2, Blocking: syntax.Blocking{TimeoutAt: 3, Timeout: 1500 * time.Millisecond}},
		"brpop a 0":              {Type: list, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 2}},
		"BLMOVE a b LEFT LEFT 1": {Type: list, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 5, Timeout: time.Second}},
		"BRPOPLPUSH a b 2":       {Type: list, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 3, Timeout: 2 * time.Second}},
		"BLMPOP 3 1 a LEFT":      {Type: list, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 1, Timeout: 3 * time.Second}},
		"BZMPOP 3 2 a b MIN":     {Type: sorted, Keys: 2, Blocking: syntax.Blocking{TimeoutAt: 1, Timeout: 3 * time.Second}},
		"BZPOPMIN a 1":           {Type: sorted, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 2, Timeout: time.Second}},
		"BZPOPMAX a 1":           {Type: sorted, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 2, Timeout: time.Second}},

		"KATA ONCE id BLPOP a 1":                     {Type: list, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 5, Timeout: time.Second}},
		"kata with default t kata once id blpop a 1": {Type: list, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 9, Timeout: time.Second}},
		"KATA IN 3 BLPOP a 1":                        {Type: list, Keys: 1, Blocking: syntax.Blocking{TimeoutAt: 5, Timeout: time.Second}},
	} {
		want.Takes = true
		if got := waitOf(line); got == nil || *got != want {
			t.Errorf("%s: got %+v, want %+v", line, got, want)
		}
	}
	for _, line := range []string{
		"LPOP a 1", "BLPOP a x", "BLPOP a", "BLPOP a -1", "BITCOUNT a", "KATA ONCE id SET blpop 1", "KATA ONCE id", "KATA", "KATA GET a",
	} {
		if got := waitOf(line); got != nil {
			t.Errorf("%s: got %+v, want nil", line, got)
		}
	}
}

func TestWaitForStreams(t *testing.T) {
	for line, want := range map[string]string{
		"XREADGROUP GROUP g c BLOCK 1500 STREAMS a b > >": "2 keys, 1.5s, at 5, takes true, group g",
		"xreadgroup group g c block 0 streams a >":        "1 keys, 0s, at 5, takes true, group g",
		"XREADGROUP GROUP g c BLOCK 0 STREAMS a b > 0":    "", // the second stream always has an answer
		"XREADGROUP GROUP g c STREAMS a >":                "",
		"XREAD COUNT 2 BLOCK 20 STREAMS a b $ 5-1":        "2 keys, 20ms, at 4, takes false, group ",
		"XREAD STREAMS a $":                               "",
	} {
		got := ""
		if w := waitOf(line); w != nil {
			got = fmt.Sprintf("%d keys, %v, at %d, takes %v, group %s", w.Keys, w.Timeout, w.TimeoutAt, w.Takes, w.Group)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

// TestWithLastIDs puts ids in place of $.
func TestWithLastIDs(t *testing.T) {
	op, _ := command.Parse(commandtest.Split("XREAD BLOCK 0 STREAMS a b c $ 5-1 $"))
	question := stream.AskLastIDs(&op)
	if keys := question.NumKeys(); !op.Wait.AfterLastID || keys != 2 || string(question.Key(1)) != "c" {
		t.Errorf("asks for %d keys: %q", keys, question.Args)
	}
	next := stream.WithLastIDs(&op, &command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.BulkReply([]byte("1-1")), command.BulkReply([]byte("3-3")),
	}})
	if got := string(bytes.Join(next.Args[7:], []byte(" "))); got != "1-1 5-1 3-3" || next.Wait.AfterLastID {
		t.Errorf("got %s, %+v", got, next.Wait)
	}
}

func TestWaitOfAnOperation(t *testing.T) {
	for line, waits := range map[string]bool{
		"BLPOP a 0": true, "KATA ONCE id BLPOP a 0": true, "KATA WITH default t BLPOP a 0": true, "LPOP a": false,
	} {
		op, err := command.Parse(commandtest.Split(line))
		if err != nil || (op.Wait != nil) != waits {
			t.Errorf("%s: got %+v, %v", line, op.Wait, err)
		}
	}
}

// TestAtOnce turns what waits for several keys into commands that each look at one.
func TestAtOnce(t *testing.T) {
	for line, want := range map[string]string{
		"blpop a b c 5":                   "blpop b 5",
		"BZPOPMAX a b 0":                  "BZPOPMAX b 0",
		"blmpop 1.5 3 a b c LEFT COUNT 2": "blmpop 1.5 1 b LEFT COUNT 2",
		"bzmpop 0 2 a b MIN":              "bzmpop 0 1 b MIN",
	} {
		op, err := command.Parse(commandtest.Split(line))
		if err != nil {
			t.Fatal(err)
		}
		if got := op.AtOnce(1); string(bytes.Join(got.Args, []byte(" "))) != want || got.Wait != nil {
			t.Errorf("%s: got %q, want %s", line, got.Args, want)
		}
	}
	move, _ := command.Parse(commandtest.Split("blmove a b left right 3"))
	if got := move.AtOnce(0); got.NumKeys() != 2 || got.Wait != nil {
		t.Errorf("got %q", got.Args)
	}
	for _, timeout := range []time.Duration{0, time.Microsecond, time.Hour} {
		if op := internode.AwaitElements([]byte("a"), command.TypeSortedSet, timeout); op.Wait == nil || (op.Wait.Timeout == 0) != (timeout == 0) {
			t.Errorf("after %v: got %+v", timeout, op.Wait)
		}
	}
}

// waitOf returns how a command waits, with the position of its timeout in the whole line.
func waitOf(line string) *command.Wait {
	op, _ := command.Parse(commandtest.Split(line))
	if op.Wait != nil {
		op.Wait.TimeoutAt += len(commandtest.Split(line)) - len(op.Args)
	}
	return op.Wait
}
