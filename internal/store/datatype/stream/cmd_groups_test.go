package stream_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// TestDeletionWithReferences follows the documentation and the tests of Redis 8.2.
func TestDeletionWithReferences(t *testing.T) {
	const noGroup = "NOGROUP No such key 's' or consumer group 'h'"
	commandtest.Answers(t, [][2]string{
		{"XDELEX s IDS 1 1-0", "[-1]"},
		{"XACKDEL s g IDS 2 1 2", "[-1 -1]"},
		{"EXISTS s", "0"},
		{"XADD s 1-0 f v", `"1-0"`},
		{"XADD s 2-0 f v", `"2-0"`},
		{"XADD s 3-0 f v", `"3-0"`},
		{"XADD s 4-0 f v", `"4-0"`},
		{"XADD s 5-0 f v", `"5-0"`},
		{"XPENDING s h", noGroup},
		{"XGROUP CREATE s g 0", "OK"},
		{"XGROUP CREATE s h 0", "OK"},
		{"XDELEX s ACKED IDS 2 1 9", "[2 2]"}, // no group has got them
		{"XREADGROUP GROUP g a COUNT 3 STREAMS s >", `["s" [["1-0" ["f" "v"]] ["2-0" ["f" "v"]] ["3-0" ["f" "v"]]]]`},
		{"XACK s g 1 3", "2"},
		{"XDELEX s ACKED IDS 1 1", "[2]"}, // the other group has not got it
		{"XREADGROUP GROUP h a COUNT 4 NOACK STREAMS s >", `["s" [["1-0" ["f" "v"]] ["2-0" ["f" "v"]] ["3-0" ["f" "v"]] ["4-0" ["f" "v"]]]]`},
		{"XDELEX s ACKED IDS 4 1 2 4 1", "[1 2 2 -1]"},

		{"XACKDEL s g IDS 2 2 2", "[1 -1]"},
		{"XADD s MAXLEN 2 ACKED 6-0 f v", `"6-0"`}, // removes 3-0 only
		{"XRANGE s - + COUNT 1", `[["4-0" ["f" "v"]]]`},
		{"XLEN s", "3"},
		{"XREADGROUP GROUP g a COUNT 2 STREAMS s >", `["s" [["4-0" ["f" "v"]] ["5-0" ["f" "v"]]]]`},
		{"XDELEX s IDS 1 4", "[1]"},
		{"XPENDING s g", `[2 "4-0" "5-0" [["a" "2"]]]`},
		{"XDELEX s DELREF IDS 2 4 5", "[-1 1]"},
		{"XPENDING s g", "[0 nil nil nil]"},
		{"XREADGROUP GROUP g a STREAMS s >", `["s" [["6-0" ["f" "v"]]]]`},
		{"XADD s MINID ~ 7 DELREF 7-0 f v", `"7-0"`},
		{"XPENDING s g", "[0 nil nil nil]"},
		{"XLEN s", "1"},

		{"XDELEX s ACKED DELREF IDS 1 1", "ERR syntax error"},
		{"XDELEX s IDS 2 1", "ERR The `numids` parameter must match the number of arguments"},
		{"XDELEX s IDS 0 1", "ERR Number of IDs must be a positive integer"},
		{"XDELEX s ACKED KEEPREF x", "ERR syntax error"},
		{"XACKDEL s g IDS 1 x", "ERR Invalid stream ID specified as stream command argument"},
		{"SET k v", "OK"},
		{"XDELEX k 1 2 3", "WRONGTYPE Operation against a key holding the wrong kind of value"},
	})
}

// TestConsumersAreSeen has what Redis 7.2 changed: whoever asks is a consumer, and active only once it gets something.
func TestConsumersAreSeen(t *testing.T) {
	commandtest.Answers(t, [][2]string{
		{"XGROUP CREATE s g $ MKSTREAM", "OK"},
		{"XREADGROUP GROUP g a STREAMS s >", "nil"},
		{"XCLAIM s g b 0 1-1", "[]"},
		{"XINFO CONSUMERS s g", `[["name" "a" "pending" 0 "idle" 0 "inactive" -1] ["name" "b" "pending" 0 "idle" 0 "inactive" -1]]`},
		{"XADD s 1-1 f v", `"1-1"`},
		{"XREADGROUP GROUP g a NOACK STREAMS s >", `["s" [["1-1" ["f" "v"]]]]`},
		{"XCLAIM s g b 0 1-1 FORCE JUSTID", `["1-1"]`},
		{"XINFO CONSUMERS s g", `[["name" "a" "pending" 0 "idle" 0 "inactive" -1] ["name" "b" "pending" 1 "idle" 0 "inactive" 0]]`},
		{"XDELEX s IDS 1 1-1", "[1]"},
		{"XREADGROUP GROUP g b STREAMS s 0", `["s" [["1-1" nil]]]`},
		{"XAUTOCLAIM s g a 0 0", `["0-0" [] ["1-1"]]`},
		{"XPENDING s g", "[0 nil nil nil]"},
	})
}

// The reply of XINFO STREAM FULL is nested deeper than any other. Within a transaction it still passes between nodes.
func TestDeepestReply(t *testing.T) {
	s := commandtest.NewStore(t)
	for _, line := range []string{"XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g a STREAMS s >"} {
		op, _ := command.Parse(commandtest.Split(line))
		s.Run(&op)
	}
	full, _ := command.Parse(commandtest.Split("XINFO STREAM s FULL"))
	direct := s.Run(&full)
	for _, tt := range []struct{ script, want string }{ // in this order: XREADGROUP counts a delivery
		{"return redis.call('XINFO', 'STREAM', KEYS[1], 'FULL')", commandtest.Show(&direct)},
		{"return {{redis.call('XINFO', 'STREAM', KEYS[1], 'FULL')}}", "[[" + commandtest.Show(&direct) + "]]"},
		{"return {{redis.call('XREADGROUP', 'GROUP', 'g', 'a', 'STREAMS', KEYS[1], 0)}}", `[[[["s" [["1-1" ["f" "v"]]]]]]]`},
	} {
		op, _ := command.Parse(commandtest.List("EVAL", tt.script, "1", "s"))
		reply := command.Reply{Kind: command.ReplyArray, Array: []command.Reply{s.Run(&op)}}
		got, _, err := command.DecodeReply(command.AppendReply(nil, &reply))
		if err != nil || commandtest.Show(&got) != "["+tt.want+"]" {
			t.Errorf("%s: got %s, %v, want [%s]", tt.script, commandtest.Show(&got), err, tt.want)
		}
	}
}
