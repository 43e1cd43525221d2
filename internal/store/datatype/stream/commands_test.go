package stream_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

const exhausted = "ERR The stream has exhausted the last possible ID, unable to add more items"

// TestNewIDs has ids that the server chooses: from its clock, but always higher than the last one.
func TestNewIDs(t *testing.T) {
	const tooLow = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	commandtest.Answers(t, [][2]string{
		{"XADD s NOMKSTREAM * f v", "nil"},
		{"XADD s * f v", `"1000000000000-0"`},
		{"XADD s * f v", `"1000000000000-1"`},
		{"XADD s 999999999999-* f v", tooLow},
		{"XADD s 1000000000007-* f v", `"1000000000007-0"`},
		{"XADD s * f v", `"1000000000007-1"`}, // the clock is behind
		{"XADD s NOMKSTREAM 1000000000007-* f v", `"1000000000007-2"`},
		{"XADD s 1000000000009-18446744073709551615 f v", `"1000000000009-18446744073709551615"`},
		{"XADD s 1000000000009-* f v", tooLow},
		{"XADD s * f v", `"1000000000010-0"`},
		{"XDEL s 1000000000010-0", "1"},
		{"XADD s 1000000000010-0 f v", tooLow},
		{"XADD s 18446744073709551615-18446744073709551615 f v", `"18446744073709551615-18446744073709551615"`},
		{"XADD s * f v", exhausted},
		{"XADD s 5 f v", exhausted},
		{"XADD t 0-* f v", `"0-1"`},
		{"XADD t 0-0 f v", "ERR The ID specified in XADD must be greater than 0-0"},
		{"XTRIM t MAXLEN 0", "1"},
		{"EXISTS t", "1"}, // a stream stays without entries
		{"XADD t 0-1 f v", tooLow},
	})
}

// TestTrimmingRoughly removes as many entries as Redis does, which packs a hundred small ones together.
func TestTrimmingRoughly(t *testing.T) {
	var lines [][2]string
	for i := range 250 {
		lines = append(lines, [2]string{"XADD s 1-* field value", fmt.Sprintf(`"1-%d"`, i)})
	}
	lines[0][0] = "XADD s 1-0 field value"
	commandtest.Answers(t, append(lines, [][2]string{
		{"XTRIM s MAXLEN ~ 200", "0"},
		{"XTRIM s MAXLEN ~ 149", "100"},
		{"XTRIM s MAXLEN ~ 0 LIMIT 100", "100"},
		{"XTRIM s MAXLEN ~ 0 LIMIT 10", "0"},
		{"XTRIM s MINID ~ 1-249", "0"},
		{"XRANGE s - + COUNT 1", `[["1-200" ["field" "value"]]]`},
		{"XTRIM s MINID ~ 1-250", "50"},
		{"XLEN s", "0"},
	}...))
}

// TestTrimmingMuch removes so many blocks that they are deleted as a range.
func TestTrimmingMuch(t *testing.T) {
	var calls [][2]string
	value := strings.Repeat("v", 600) // in a block of its own
	for i := range 1500 {
		calls = append(calls, [2]string{fmt.Sprint("XADD s ", i+1, " f ", value), fmt.Sprintf(`"%d-0"`, i+1)})
	}
	commandtest.Answers(t, append(calls, [][2]string{
		{"XTRIM s MAXLEN 2", "1498"},
		{"XADD s 1501 f v", `"1501-0"`},
		{"XRANGE s - 1499", `[["1499-0" ["f" "` + value + `"]]]`},
		{"XTRIM s MINID 1500", "1"},
		{"XLEN s", "2"},
		{"XREVRANGE s + - COUNT 1", `[["1501-0" ["f" "v"]]]`},
		{"XTRIM s MAXLEN 0", "2"},
		{"XSETID s 5", "OK"},
		{"XADD s 6 f v", `"6-0"`},
		{"XRANGE s - +", `[["6-0" ["f" "v"]]]`},
	}...))
}

// TestReadOfLastEntry follows the documentation of Redis 7.4.
func TestReadOfLastEntry(t *testing.T) {
	commandtest.Answers(t, [][2]string{
		{"XREAD STREAMS s +", "nil"},
		{"XADD s 1-0 f 1", `"1-0"`},
		{"XADD s 2-0 f 2", `"2-0"`},
		{"XADD s 3-0 f 3", `"3-0"`},
		{"XREAD STREAMS s +", `["s" [["3-0" ["f" "3"]]]]`},
		{"XDEL s 3-0", "1"},
		{"XREAD STREAMS s +", `["s" [["2-0" ["f" "2"]]]]`},
		{"XREAD STREAMS s $", "nil"},
		{"XTRIM s MAXLEN 0", "2"},
		{"XREAD STREAMS s +", "nil"},
	})
}

// TestNoBlockInScripts returns at once from a script that would wait.
func TestNoBlockInScripts(t *testing.T) {
	s := commandtest.NewStore(t)
	run := func(source string) string {
		op, err := command.Parse(commandtest.List("EVAL", source, "1", "s"))
		if err != nil {
			t.Fatal(err)
		}
		reply := s.Run(&op)
		return commandtest.Show(&reply)
	}
	got := run("return redis.pcall('xread', 'BLOCK', '0', 'STREAMS', KEYS[1], '0')")
	if want := "nil"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := run("return redis.call('xread', 'STREAMS', KEYS[1], '0')"); got != "nil" {
		t.Errorf("without BLOCK: got %s, want nil", got)
	}
}
