package node_test

import (
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// TestKeysInSeveralSlots lets clients of all nodes pass the elements of one list round by commands on keys in several slots. Some wait for them, others send
// each command twice. None is lost or doubled.
func TestKeysInSeveralSlots(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	for i := range c.nodes {
		c.awaitReady(i)
	}
	var requests atomic.Int64
	words := func(line ...string) [][]byte {
		args := make([][]byte, len(line))
		for i := range line {
			args[i] = []byte(line[i])
		}
		return args
	}
	// send executes a command with a request id, unless that is nil.
	send := func(i int, id []byte, args ...string) command.Reply {
		t.Helper()
		op, err := command.Parse(words(args...))
		if err != nil {
			t.Fatal(err)
		}
		if op.Wait == nil && id != nil {
			op.Idempotent = &command.Idempotent{ID: id}
		}
		for {
			batch := router.Batch{Mode: router.Forward, Calls: []router.Call{{Operation: op}}}
			if op.Wait == nil && !op.OneSlot() {
				batch.Atomic = &router.Atomic{Idempotent: op.Idempotent}
				batch.Calls[0].Operation.Idempotent = nil
			}
			c.nodes[i].Run(t.Context(), batch)
			reply := batch.Calls[0].Reply
			if reply.Kind != command.ReplyError {
				return reply
			}
			if reply.Err.Code != katakv.CodeTryAgain { // other clients may be faster for long
				t.Errorf("%s: %v", args, reply.Err)
				return reply
			}
		}
	}
	run := func(i int, args ...string) command.Reply {
		t.Helper()
		return send(i, nil, args...)
	}
	// twice sends a command to two nodes, as a client does that has lost the first reply.
	twice := func(i int, args ...string) command.Reply {
		t.Helper()
		id := []byte(fmt.Sprint(args[0], requests.Add(1)))
		first := send(i, id, args...)
		if args[0] == "blmove" || args[0] == "brpoplpush" {
			return first
		}
		if again := send((i+1)%len(c.nodes), id, args...); !reflect.DeepEqual(again, first) {
			t.Errorf("%s: got %+v, and the second time %+v", args, first, again)
		}
		return first
	}
	const elements = 12
	script := "local x = redis.call('RPOP', KEYS[1]) if x then redis.call('LPUSH', ARGV[1], x) end return x"
	steps := [][]string{
		{"blmove", "a", "b", "left", "right", "0"}, {"rpoplpush", "b", "c"}, {"eval", script, "1", "c", "d"}, {"brpoplpush", "d", "e", "0"},
	}
	var group sync.WaitGroup
	for i, step := range steps {
		group.Go(func() {
			for moved := 0; moved < elements; {
				if reply := twice(i%len(c.nodes), step...); !reply.NoElements() {
					moved++
				}
			}
		})
	}
	for i := range elements {
		run(0, "rpush", "a", string(rune('a'+i)))
	}
	group.Wait()
	left := make(map[string]bool)
	for range elements {
		reply := run(1, "blpop", "x", "e", "y", "60")
		if reply.Kind != command.ReplyArray || len(reply.Array) != 2 {
			t.Fatalf("got %+v after %d elements", reply, len(left))
		}
		left[string(reply.Array[1].Bulk)] = true
	}
	if len(left) != elements {
		t.Errorf("%d of %d elements are left", len(left), elements)
	}
	began := time.Now()
	if reply := run(2, "blpop", "x", "e", "y", "0.05"); !reply.NoElements() || time.Since(began) < 50*time.Millisecond {
		t.Errorf("got %+v of empty lists after %v", reply, time.Since(began))
	}
}
