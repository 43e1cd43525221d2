package kv_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// TestMemoryEstimates compares [command.Operation.MemoryBytes] with the most that a leader holds for a command. An
// estimate that is too low gets a node killed, and one that is too high refuses what would fit.
func TestMemoryEstimates(t *testing.T) {
	const (
		elements, largeValue = 10_000, 20_000
		// A command may need a third more than its estimate, because the account keeps a quarter free. It needs less
		// than the estimate here, where it is neither forwarded nor divided among shards.
		leastPercent, mostPercent = 45, 133
	)
	for _, use := range []struct {
		head, element string
		// next, if set, is a command in the same entry, as that of a blocked client is.
		next string
		// tail ends the command. With overwrites it has run before, and with a lower SCORE.
		tail       string
		overwrites bool
	}{
		{head: "rpush k", element: "#"},
		{head: "rpush k", element: "#", next: "lmove k other right left"},
		{head: "sadd k", element: "#"},
		{head: "zadd k", element: "# #"},
		{head: "zadd k", element: "# #", next: "zpopmin k"},
		{head: "hset k", element: "# #"},
		{head: "mset", element: "k# #"},
		{head: "mget", element: "k#"},
		{head: "msetex 10000", element: "k# #", tail: " ex 100"},
		{head: "msetex 10000", element: "k# #", tail: " ex 100", overwrites: true},
		{head: "hsetex k ex 100 fields 10000", element: "# #"},
		{head: "hset k", element: "# #", overwrites: true},
		{head: "zadd k", element: "SCORE #", overwrites: true},
		{head: "rpush k", element: "#VALUE"},
		{head: "hset k", element: "# VALUE"},
		{head: "zadd k", element: "# #VALUE"},
		{head: "mset", element: "k# VALUE"},
	} {
		count := elements
		if strings.Contains(use.element, "VALUE") {
			count /= 100
		}
		line := []byte(use.head)
		for i := range count {
			element := strings.ReplaceAll(use.element, "#", fmt.Sprint(i))
			line = append(line, " "+strings.ReplaceAll(element, "VALUE", strings.Repeat("v", largeValue))...)
		}
		line = append(line, use.tail...)
		l := newLeader(t)
		if use.overwrites {
			l.executeAll(t, in(memoryDatabase, words(strings.ReplaceAll(string(line), "SCORE", "1"))))
		}
		estimate, peak := measureEntry(t, l, bytes.ReplaceAll(line, []byte("SCORE"), []byte("2")), use.next)
		percent := 100 * peak / estimate
		t.Logf("%+v: %d %%", use, percent)
		if percent < leastPercent || percent > mostPercent {
			t.Errorf("%+v takes %d bytes for each element, estimated %d", use, peak/count, estimate/count)
		}
	}
}

// measureEntry parses and evaluates a command and the next one. It returns the estimate for the first, and the higher
// of two peaks: when the entry is built, and when it is applied.
func measureEntry(t *testing.T, l *leader, line []byte, next string) (estimate, peak int) {
	t.Helper()
	before := liveHeap()
	var ops []command.Operation
	for _, text := range [][]byte{bytes.Clone(line), []byte(next)} {
		if len(text) == 0 {
			continue
		}
		op, refusal := command.Parse(bytes.Split(text, []byte(" ")))
		if refusal != nil {
			t.Fatal(refusal)
		}
		ops = append(ops, in(memoryDatabase, op))
	}
	l.evaluator.Begin(l.next, layout.Stamp{Clock: noon, Time: noon})
	var replies []command.Reply
	for i := range ops {
		result, err := l.evaluator.Execute(ops[i:i+1], kv.Options{})
		if err != nil || len(result.Replies) != 1 || result.Replies[0].Err != nil {
			t.Fatalf("%.30q: got %.80v, %v", ops[i].Args[0], result.Replies, err)
		}
		replies = append(replies, result.Replies...)
	}
	entry, err := l.evaluator.Entry()
	if err != nil {
		t.Fatal(err)
	}
	peak = liveHeap() - before
	if entry != nil {
		const copies = 2 // in Raft's log, and in the frames to followers or the batch of the log
		l.evaluator.Proposed(entry)
		run := runOf(t, entry)
		peak = max(peak, liveHeap()-before+copies*len(entry))
		runtime.KeepAlive(run)
	}
	runtime.KeepAlive([]any{l, line, ops, replies, entry})
	return ops[0].MemoryBytes(), peak
}

// runOf returns what the engine on disk holds for a large entry.
func runOf(t *testing.T, data []byte) *memtable.Run {
	t.Helper()
	var batch memtable.Batch
	entry, err := layout.DecodeEntry(data)
	if err == nil {
		err = entry.EachEffect(func(_ layout.Effect, key, value []byte) error {
			batch.Set(key, value)
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return memtable.NewRun(&batch)
}
