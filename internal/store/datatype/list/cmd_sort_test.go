package list_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func TestSort(t *testing.T) {
	commandtest.Answers(t, [][2]string{
		{"RPUSH l 3 20 1", "3"},
		{"SORT l", `["1" "3" "20"]`},
		{"SORT l DESC LIMIT 1 5", `["3" "1"]`},
		{"SORT l ALPHA", `["1" "20" "3"]`},
		{"SORT l LIMIT 5 1", "[]"},
		{"SORT l LIMIT -5 -1", `["1" "3" "20"]`},
		{"SORT absent", "[]"},
		{"MSET w1 3 w3 2 w20 1 n1 one n20 twenty", "OK"},
		{"SORT l BY w* GET # GET n* GET n", `["20" "twenty" nil "3" nil nil "1" "one" nil]`},
		{"SORT l BY w*", `["20" "3" "1"]`},
		{"SORT l BY n*", "ERR One or more scores can't be converted into double"},
		{"SORT l BY n* ALPHA", `["3" "1" "20"]`},
		{"HSET h3 f 1", "1"},
		{"HSET h1 f 2", "1"},
		{"SORT l BY h*->f GET h*->f DESC", `["2" "1" nil]`},
		{"SORT l BY nosort GET w*->", "[nil nil nil]"},
		{"SORT l BY nosort DESC", `["1" "20" "3"]`},
		{"SORT l BY nosort DESC LIMIT 1 1", `["20"]`},
		{"SORT l STORE m", "3"},
		{"SORT l GET n* STORE l", "3"},
		{"LRANGE l 0 -1", `["one" "" "twenty"]`},
		{"SORT absent STORE m", "0"},
		{"EXISTS m", "0"},
		{"SADD s b a 1 c", "4"},
		{"SORT s ALPHA DESC", `["c" "b" "a" "1"]`},
		{"SORT s BY nosort STORE m", "4"},
		{"LRANGE m 0 -1", `["1" "a" "b" "c"]`},
		{"SORT w1", commandtest.WrongType},
		{"SORT l BY", "ERR syntax error"},
		{"SORT l LIMIT 0 x", "ERR value is not an integer or out of range"},
		{"SORT_RO l STORE m", "ERR syntax error"},
	})
}

func TestKeysOfSort(t *testing.T) {
	for _, tt := range []struct {
		line string
		keys int
	}{
		{"SORT a", 1},
		{"SORT a BY store GET store", 1},
		{"SORT a STORE b LIMIT 0 1 STORE c", 2},
	} {
		op, err := command.Parse(commandtest.Split(tt.line))
		if err != nil || op.NumKeys() != tt.keys || tt.keys > 1 && string(op.Key(1)) != "c" {
			t.Errorf("%s: got %d keys, %v, want %d", tt.line, op.NumKeys(), err, tt.keys)
		}
	}
}
