package set_test

import (
	"testing"

	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func TestSets(t *testing.T) {
	commandtest.Answers(t, [][2]string{
		{"SADD s 3 1 2 1", "3"},
		{"SMEMBERS s", `["1" "2" "3"]`},
		{"OBJECT ENCODING s", `"intset"`},
		{"SADD s x", "1"},
		{"OBJECT ENCODING s", `"listpack"`},
		{"SRANDMEMBER s 4", `["1" "2" "3" "x"]`},
		{"SADD l 2 y x", "3"},
		{"SINTER s l", `["2" "x"]`},
		{"SDIFF s l", `["1" "3"]`},
		{"SUNION l s", `["2" "y" "x" "1" "3"]`},
		{"SINTERCARD 2 s l LIMIT 1", "1"},
		{"SINTERCARD 3 s l", "ERR Number of keys can't be greater than number of args"},
		{"SET m v", "OK"},
		{"SDIFFSTORE m s l", "2"},
		{"PEXPIRE s 500", "1"},
		{"SINTERSTORE s s l", "2"},
		{"PTTL s", "-1"},
		{"SMOVE m s 1", "1"},
		{"SMEMBERS s", `["2" "x" "1"]`},
		{"SPOP s 3", `["2" "x" "1"]`},
		{"EXISTS s", "0"},
		{"SPOP s", "nil"},
		{"SPOP s 1", "[]"},
		{"SINTERSTORE m s l", "0"},
		{"EXISTS m", "0"},
	})
}
