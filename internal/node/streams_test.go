package node_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// TestStreamsInSeveralSlots reads streams in several slots together. What is added meanwhile reaches every reader once,
// and one consumer of a group.
func TestStreamsInSeveralSlots(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	for i := range c.nodes {
		c.awaitReady(i)
	}
	run := func(i int, line ...string) command.Reply {
		t.Helper()
		args := make([][]byte, len(line))
		for i := range line {
			args[i] = []byte(line[i])
		}
		op, err := command.Parse(args)
		if err != nil {
			t.Fatal(err)
		}
		calls := []router.Call{{Operation: op}}
		c.nodes[i].Run(t.Context(), router.Batch{Mode: router.Forward, Calls: calls})
		return calls[0].Reply
	}
	// entries returns the ids in a reply, each with its stream.
	entries := func(reply *command.Reply) (ids []string) {
		for i := 0; i < len(reply.Array); i += 2 {
			for _, e := range reply.Array[i+1].Array {
				ids = append(ids, fmt.Sprintf("%s %s", reply.Array[i].Bulk, e.Array[0].Bulk))
			}
		}
		return ids
	}
	want := func(want string, reply command.Reply) {
		t.Helper()
		if got := fmt.Sprint(entries(&reply)); got != want || reply.Kind == command.ReplyError {
			t.Errorf("got %s (%+v), want %s", got, reply, want)
		}
	}

	streams := []string{"a", "b", "c", "d"}
	run(0, "xadd", "c", "1-1", "n", "1")
	run(0, "xadd", "a", "1-1", "n", "1")
	run(0, "xadd", "a", "1-2", "n", "2")
	want("[a 1-2 c 1-1]", run(1, "xread", "streams", "a", "b", "c", "1-1", "0", "0"))
	want("[a 1-1 c 1-1]", run(1, "xread", "count", "1", "block", "0", "streams", "b", "a", "c", "$", "0", "0"))
	want("[]", run(1, "xread", "streams", "a", "b", "c", "$", "$", "$"))
	began := time.Now()
	want("[]", run(1, "xread", "block", "50", "streams", "a", "b", "c", "$", "$", "$"))
	if waited := time.Since(began); waited < 50*time.Millisecond {
		t.Errorf("it waited for %v", waited)
	}
	if reply := run(1, "xreadgroup", "group", "g", "x", "streams", "a", "b", ">", ">"); reply.Kind != command.ReplyError {
		t.Errorf("without a group: got %+v", reply)
	}

	const readers, added = 3, 40
	for _, s := range streams {
		run(0, "xgroup", "create", s, "g", "$", "mkstream")
	}
	var group sync.WaitGroup
	var mu sync.Mutex
	delivered := map[string]int{}
	for i := range readers {
		group.Go(func() { // every reader gets all entries
			read := []string{"xread", "block", "0", "streams", "a", "b", "c", "d", "1-2", "0", "1-1", "0"}
			for got := 0; got < added; {
				reply := run(i, read...)
				if reply.Kind == command.ReplyError {
					t.Errorf("%v", reply.Err)
					return
				}
				for j := 0; j < len(reply.Array); j += 2 {
					new := reply.Array[j+1].Array
					got += len(new)
					read[8+int(reply.Array[j].Bulk[0]-'a')] = string(new[len(new)-1].Array[0].Bulk)
				}
			}
		})
		group.Go(func() {
			for {
				reply := run(i, "xreadgroup", "group", "g", fmt.Sprint(i), "count", "2", "block", "0", "noack", "streams",
					"a", "b", "c", "d", ">", ">", ">", ">")
				if reply.Kind == command.ReplyError {
					t.Errorf("%v", reply.Err)
					return
				}
				mu.Lock()
				for _, id := range entries(&reply) {
					delivered[id]++
				}
				ended := len(delivered) >= added
				mu.Unlock()
				if ended { // one entry more for each of the others
					for range readers {
						run(i, "xadd", "d", "*", "n", "last")
					}
					return
				}
			}
		})
	}
	for i := range added {
		run(i%len(c.nodes), "xadd", streams[i%len(streams)], "*", "n", fmt.Sprint(i))
		time.Sleep(time.Millisecond) // real time: paces the writer, so that readers block between entries
	}
	group.Wait()
	for id, times := range delivered {
		if times != 1 {
			t.Errorf("%s was delivered %d times", id, times)
		}
	}
}
