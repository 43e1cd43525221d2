package kv_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// executeAll makes entries until all operations are executed, as the nodes do that ask for them, and returns the replies.
func (l *leader) executeAll(t *testing.T, ops ...command.Operation) (replies []string, entries int) {
	t.Helper()
	for len(ops) > 0 {
		data, all := evaluate(t, l.evaluator, l.next, noon, ops...)
		if len(all) == 0 {
			t.Fatalf("there is no room for %.100q in an entry of its own", ops[0].Args)
		}
		if len(data) > katakv.MaxEntryBytes {
			t.Errorf("an entry of %d bytes, after %d commands", len(data), len(replies))
		}
		for _, r := range all {
			replies = append(replies, text(r))
		}
		if ops = ops[len(all):]; data != nil {
			l.evaluator.Proposed(data)
			l.next++
			entries++
			l.apply(t, data)
		}
	}
	return replies, entries
}

// TestEntriesFit executes pipelines that change much more than they say. Each of their entries fits into a message.
func TestEntriesFit(t *testing.T) {
	largest := strings.Repeat("v", katakv.MaxValueBytes)
	value, long := largest[:katakv.DefaultMaxValueBytes], strings.Repeat("k", katakv.MaxKeyBytes-10)
	copies := func(from string, n int) (ops []command.Operation) {
		for i := range n {
			ops = append(ops, do("copy", from, fmt.Sprint("{t}", i)))
		}
		return ops
	}
	members := func(key string) (ops []command.Operation) {
		for i := range 20 {
			ops = append(ops, do("sadd", key, fmt.Sprint(i)+value))
		}
		return ops
	}
	expires := idempotent("id", time.Minute, do("set", "{"+long+"}", largest, "px", "1000"))
	for name, tt := range map[string]struct {
		before, ops []command.Operation
		entries     int
	}{
		"copies of a value":                {[]command.Operation{set("{t}a", value)}, copies("{t}a", 10), 5},
		"copies of smaller ones":           {[]command.Operation{set("{t}a", value[:70<<10])}, copies("{t}a", 300), 2},
		"the largest value behind others":  {nil, append(slices.Repeat([]command.Operation{set("a", value[:500<<10])}, 7), set("b", largest)), 2},
		"the largest value and key":        {nil, []command.Operation{set("a", value[:250<<10]), expires, expires}, 1},
		"large members are all deleted":    {members("{t}a"), []command.Operation{do("del", "{t}a")}, 1},
		"large members make place for one": {members("{t}a"), []command.Operation{set("{t}a", "v")}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t)
			l.executeAll(t, tt.before...)
			replies, entries := l.executeAll(t, tt.ops...)
			for i, r := range replies {
				if strings.HasPrefix(r, "error") {
					t.Errorf("command %d: %s", i, r)
				}
			}
			if entries != tt.entries {
				t.Errorf("%d entries, want %d", entries, tt.entries)
			}
		})
	}
}

// TestLargeCommandsAreRefused refuses what would not fit into an entry of its own, also behind others, and leaves nothing of it.
func TestLargeCommandsAreRefused(t *testing.T) {
	l := newLeader(t)
	value := strings.Repeat("v", katakv.DefaultMaxValueBytes)
	var copies []command.Operation
	for i := range 9 {
		copies = append(copies, do("copy", "{t}a", fmt.Sprint("{t}", i)))
	}
	script := "for i = 1, 9 do redis.call('copy', KEYS[1], '{t}' .. i) end"
	l.executeAll(t, set("{t}a", value))
	replies, _ := l.executeAll(t, set("{t}b", "v"), transaction(0, nil, copies...), do("eval", script, "1", "{t}a"), do("exists", "{t}0", "{t}1", "{t}8", "{t}b"))
	const want = "error too-large: the transaction changes more than 64 MiB: nothing was changed; split it up"
	if replies[0] != "OK" || replies[1] != want || !strings.HasPrefix(replies[2], "error too-large") || replies[3] != "1" {
		t.Errorf("got %.500q", replies)
	}
}

func TestEntriesOfPipelinesFollowTheMemory(t *testing.T) {
	const copies, valueBytes = 30, 1 << 20
	for _, c := range []struct{ briefBytes, want int }{{128 << 10, 3}, {512 << 10, 8}, {8 << 20, 16}, {0, 16}} {
		p := newPlace(t)
		p.m.Memory.BriefBytes = c.briefBytes
		p.do(set("{k}", strings.Repeat("v", valueBytes)))
		var pipeline []command.Operation
		for i := range copies {
			pipeline = append(pipeline, do("copy", "{k}", fmt.Sprint("{k}", i)))
		}
		_, result := evaluateResult(t, kv.NewEvaluator(p.e, p.m), p.m.Meta().Applied+1, p.clock, kv.Options{}, pipeline...)
		if len(result.Replies) != c.want || result.Stop != kv.StopFull {
			t.Errorf("brief reads of %d bytes: got %d copies in an entry, want %d", c.briefBytes, len(result.Replies), c.want)
		}
	}
}

func TestAnswersOfPipelinesFollowTheMemory(t *testing.T) {
	const valueBytes = 20 << 10
	for _, c := range []struct{ answerBytes, want int }{{800 << 10, 40}, {4000 << 10, 200}, {64 << 20, 409}, {0, 409}} {
		p := newPlace(t)
		p.m.Memory.AnswerBytes = c.answerBytes
		p.do(set("k", strings.Repeat("v", valueBytes)))
		answers, get, answered := kv.NewAnswers(p.e), do("get", "k"), 0
		for answered < 1000 && answers.Read(p.m, &get).Err == nil {
			answered++
		}
		if answered != c.want {
			t.Errorf("answers of %d bytes: got %d replies, want %d", c.answerBytes, answered, c.want)
		}
	}
}
