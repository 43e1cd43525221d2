package list_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func TestLists(t *testing.T) {
	commandtest.Answers(t, [][2]string{
		{"LPUSHX l a", "0"},
		{"LPUSH l b a", "2"},
		{"RPUSH l c d c", "5"},
		{"RPUSHX l e", "6"},
		{"TYPE l", "list"},
		{"LLEN l", "6"},
		{"MEMORY USAGE l", "14"}, // each element behind its length, the key, and what kind of list it is
		{"LRANGE l 0 -1", `["a" "b" "c" "d" "c" "e"]`},
		{"LRANGE l -3 100", `["d" "c" "e"]`},
		{"LRANGE l -100 1", `["a" "b"]`},
		{"LRANGE l 3 2", "[]"},
		{"LRANGE l -9223372036854775808 -9223372036854775808", "[]"},
		{"LRANGE l 9223372036854775807 9223372036854775807", "[]"},
		{"LINDEX l -1", `"e"`},
		{"LINDEX l 6", "nil"},
		{"LINDEX l x", "ERR value is not an integer or out of range"},
		{"LINDEX absent x", "nil"},
		{"LSET l -6 A", "OK"},
		{"LSET l 6 A", "ERR index out of range"},
		{"LSET absent x A", "ERR no such key"},
		{"LPOS l c", "2"},
		{"LPOS l c RANK -1", "4"},
		{"LPOS l c RANK 2 COUNT 0", "[4]"},
		{"LPOS l c RANK -1 COUNT 0", "[4 2]"},
		{"LPOS l c MAXLEN 2", "nil"},
		{"LPOS l c COUNT 5 MAXLEN 3", "[2]"},
		{"LPOS l c RANK -9223372036854775808", "ERR value is out of range, " +
			"value must between -9223372036854775807 and 9223372036854775807"},
		{"LREM l -9223372036854775808 c", "ERR value is out of range, " +
			"value must between -9223372036854775807 and 9223372036854775807"},
		{"LPOS l c RANK 0", "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
			"or use negative to start from the end of the list"},
		{"LINSERT l BEFORE c x", "7"},
		{"LINSERT l AFTER c y", "8"},
		{"LINSERT l AFTER z y", "-1"},
		{"LINSERT absent AFTER z y", "0"},
		{"LRANGE l 0 -1", `["A" "b" "x" "c" "y" "d" "c" "e"]`},
		{"LREM l -1 c", "1"},
		{"LREM l 0 nothing", "0"},
		{"LTRIM l 1 -2", "OK"},
		{"LRANGE l 0 -1", `["b" "x" "c" "y" "d"]`},
		{"PEXPIRE l 500", "1"},
		{"LPOP l", `"b"`},
		{"RPOP l 2", `["d" "y"]`},
		{"LPOP l 0", "[]"},
		{"PTTL l", "500"},
		{"LPOP absent 0", "nil"},
		{"LPOP l -1", "ERR value is out of range, must be positive"},
		{"LPOP l 1 2", "ERR wrong number of arguments for 'lpop' command"},
		{"LMOVE l l LEFT RIGHT", `"x"`},
		{"LRANGE l 0 -1", `["c" "x"]`},
		{"RPOPLPUSH l m", `"x"`},
		{"RPOPLPUSH absent m", "nil"},
		{"LMPOP 3 absent l m RIGHT COUNT 9", `["l" ["c"]]`},
		{"EXISTS l", "0"},
		{"LMPOP 1 l LEFT", "nil"},
		{"LMPOP 0 l LEFT", "ERR numkeys should be greater than 0"},
		{"LMPOP 2 l LEFT", "ERR syntax error"},
		{"LMPOP 1 l LEFT COUNT 0", "ERR count should be greater than 0"},
		{"RPUSH l a b c d", "4"},
		{"BLPOP absent l 0", `["l" "a"]`},
		{"BRPOP l 0.001", `["l" "d"]`},
		{"BLMOVE l l LEFT RIGHT 0", `"b"`},
		{"BRPOPLPUSH l l 0", `"b"`},
		{"BLMPOP 0 2 absent l LEFT COUNT 2", `["l" ["b" "c"]]`},
		{"BLPOP l 0", "nil"},
		{"ZADD z 1 a 2 b 3 c", "3"},
		{"BZPOPMIN absent z 0", `["z" "a" "1"]`},
		{"BZPOPMAX z 0", `["z" "c" "3"]`},
		{"BZMPOP 0 1 z MIN COUNT 5", `["z" [["b" "2"]]]`},
		{"BZPOPMIN z 0", "nil"},
		{"BLPOP l x", "ERR timeout is not a float or out of range"},
		{"BLPOP l -1", "ERR timeout is negative"},
		{"BLPOP l 1e12", "ERR timeout is out of range"},
		{"BLMOVE l l LEFT up x", "ERR syntax error"},
		{"SET s v", "OK"},
		{"LPUSH s v", commandtest.WrongType},
		{"LLEN s", commandtest.WrongType},
		{"LMOVE m s LEFT LEFT", commandtest.WrongType},
		{"LMPOP 2 s m LEFT", commandtest.WrongType},
		{"LRANGE m 0 -1", `["x"]`},
	})
}

// TestListsAreCarried lets a real Redis restore what DUMP returns here, and restores what it returns there.
func TestListsAreCarried(t *testing.T) {
	var calls [][][]byte
	var want []string
	s := commandtest.NewStore(t)
	s.MaxBytes = 4 << 20
	lengths := []string{"first"} // of which the back-lengths in a listpack are just of two and three bytes, and of three and four
	for _, n := range []int{16377, 16378, 2097145, 2097146} {
		lengths = append(lengths, strings.Repeat("e", n), "next")
	}
	for _, elements := range [][]string{
		lengths,
		{"a"},
		{"", "0", "127", "128", "-1", "4095", "-4096", "-4097", "32767", "-32768", "8388607", "-8388609", "2147483647", "-2147483649", "-9223372036854775808"},
		{strings.Repeat("a", 63), strings.Repeat("b", 64), strings.Repeat("c", 126), strings.Repeat("d", 4095), strings.Repeat("e", 4096), "\x00\xff\r\n"},
		strings.Fields(strings.Repeat("element 17 ", 3000)),
		{strings.Repeat("large", 4000), "x"},
	} {
		s.Call(append([]string{"RPUSH", "k"}, elements...)...)
		want = append(want, s.Call("LRANGE", "k", "0", "-1"))
		dump := command.New("dump", []byte("k"))
		calls = append(calls, commandtest.List("RESTORE", "k", "0", string(s.Run(&dump).Bulk), "REPLACE"), commandtest.List("LRANGE", "k", "0", "-1"),
			commandtest.List("DEL", "l"), commandtest.List(append([]string{"RPUSH", "l"}, elements...)...), commandtest.List("DUMP", "l"))
		s.Call("DEL", "k")
	}
	answers := commandtest.AskRedis(t, calls)
	for _, want := range want {
		if answers[0] != "OK" || answers[1] != want {
			t.Errorf("Redis answers %s, and has %.100s, want %.100s", answers[0], answers[1], want)
		}
		payload, err := strconv.Unquote(answers[4])
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Call("RESTORE", "l", "700", payload, "REPLACE"); got != "OK" {
			t.Errorf("%.100s is not restored: %s", want, got)
		}
		if got, left := s.Call("LRANGE", "l", "0", "-1"), s.Call("PTTL", "l"); got != want || left != "700" {
			t.Errorf("it restores %.100s for %s ms, want %.100s", got, left, want)
		}
		answers = answers[5:]
	}
}

func TestEncodingOfLists(t *testing.T) {
	s := commandtest.NewStore(t)
	s.MaxBytes = 1 << 20
	for range 2 {
		s.Call("RPUSH", "k", strings.Repeat("x", 4000))
	}
	if got := s.Call("OBJECT", "ENCODING", "k"); got != `"listpack"` {
		t.Errorf("8,000 bytes: got %s", got)
	}
	s.Call("RPUSH", "k", strings.Repeat("x", 180))
	if got := s.Call("OBJECT", "ENCODING", "k"); got != `"quicklist"` {
		t.Errorf("over 8 KiB: got %s", got)
	}
}

// TestRestoreOfOldLists restores payloads as Redis wrote them before 7.0.
func TestRestoreOfOldLists(t *testing.T) {
	ziplist := "\x19\x00\x00\x00\x16\x00\x00\x00\x05\x00" + "\x00\x01a" + "\x03\xf6" + "\x02\xfe\xfb" + "\x03\xc0\x00\x01" + "\x04\xf1" + "\xff"
	want := `["a" "5" "-5" "256" "0"]`
	for _, body := range []string{
		"\x0a" + string(rune(len(ziplist))) + ziplist,
		"\x0e\x01" + string(rune(len(ziplist))) + ziplist,
		"\x01\x05\x01a\x015\x02-5\x03256\xc0\x00",
	} {
		s := commandtest.NewStore(t)
		if got := s.Call("RESTORE", "k", "0", commandtest.Sealed(body, 8)) + s.Call("LRANGE", "k", "0", "-1"); got != "OK"+want {
			t.Errorf("%q: got %s, want %s", body, got, want)
		}
	}
}
