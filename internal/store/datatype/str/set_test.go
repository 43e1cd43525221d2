package str_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// TestSet calls commands on the key k, one after the other, and looks at when it expires: in milliseconds from now; 0: never.
func TestSet(t *testing.T) {
	s := commandtest.NewStore(t)
	for _, tt := range []struct {
		line, want string
		expires    int64
	}{
		{"SET k v EX 10", "OK", 10_000},
		{"GETEX k", `"v"`, 10_000},
		{"SET k 1 KEEPTTL", "OK", 10_000},
		{"SET k 2 keepttl KEEPTTL XX GET", `"1"`, 10_000},
		{"INCR k", "3", 10_000},
		{"DECRBY k 1", "2", 10_000},
		{"INCRBYFLOAT k 0.5", `"2.5"`, 10_000},
		{"APPEND k x", "4", 10_000},
		{"SETRANGE k 1 xx", "4", 10_000},
		{"SET k w", "OK", 0},
		{"SET k w PX 10 px 20", "OK", 20},
		{"GETSET k v", `"w"`, 0},
		{"SET k w PXAT 1000000000001", "OK", 1},
		{"MSET k v", "OK", 0},
		{"SET k w EXAT 1000000001", "OK", 1000},
		{"SET k v NX GET EX 5", `"w"`, 1000},
		{"SETNX k v", "0", 1000},
		{"SET k v EX 9223372036854775", "ERR invalid expire time in 'set' command", 1000},
		{"PSETEX k 9223372036854775807 v", "ERR invalid expire time in 'psetex' command", 1000},
		{"GETEX k PX 9223372036854775807", "ERR invalid expire time in 'getex' command", 1000},
		{"GETEX none PX 0", "nil", 1000},
		{"GETEX k PERSIST", `"w"`, 0},
		{"GETEX k PXAT 1000000000002", `"w"`, 2},
		{"GETEX k EX 7", `"w"`, 7000},
		{"GETEX k EXAT 1", `"w"`, 0},
		{"GET k", "nil", 0},
		{"SETEX k 3 v", "OK", 3000},
		{"PSETEX k 3 v", "OK", 3},
		{"SET k w PXAT 1000000000000", "OK", 0},
		{"EXISTS k", "0", 0},
		{"SET k w KEEPTTL", "OK", 0},

		{"SET k v IFEQ x", "nil", 0},
		{"SET k v IFEQ ww GET", `"w"`, 0},
		{"SET k v IFEQ w GET EX 1", `"w"`, 1000},
		{"SET k v IFNE v", "nil", 1000},
		{"SET k w IFNE w KEEPTTL", "OK", 1000},
		{"SET none v IFEQ v", "nil", 1000},
		{"SET new v IFNE v GET", "nil", 1000},
		{"GET new", `"v"`, 1000},
		{"SET k hello", "OK", 0},
		{"DIGEST k", `"9555e8555c62dcfd"`, 0},
		{"DIGEST none", "nil", 0},
		{"SET k v IFDEQ 9555e8555c62dcfe", "nil", 0},
		{"SET k v IFDNE 9555e8555c62dcfd", "nil", 0},
		{"SET k v IFDEQ 9555e8555c62dcf", "ERR must be exactly 16 hexadecimal characters", 0},
		{"SET k v IFDEQ 9555E8555c62dcfd GET", `"hello"`, 0},
		{"SET k v IFDNE 9555e8555c62dcfd", "OK", 0},
		{"SET none v IFDEQ 9555e8555c62dcfd", "nil", 0},
		{"DELEX k IFEQ w", "0", 0},
		{"DELEX k IFNE v", "0", 0},
		{"DELEX k IFEQ v", "1", 0},
		{"DELEX k IFNE v", "0", 0},
		{"DELEX new IFDNE 9555e8555c62dcfd", "1", 0},
		{"SET k v", "OK", 0},
		{"DELEX k", "1", 0},

		{"MSETNX k 1 l 2 k 3", "1", 0},
		{"MSETNX m 1 l 3", "0", 0},
		{"MGET k l m", `["3" "2" nil]`, 0},
		{"SUBSTR k 0 -1", `"3"`, 0},
	} {
		op, err := command.Parse(commandtest.Split(tt.line))
		if err != nil {
			t.Fatalf("%q: %v", tt.line, err)
		}
		reply, expires := s.Run(&op), s.Expiries["k"]
		if expires != 0 {
			expires -= commandtest.Noon
		}
		if commandtest.Show(&reply) != tt.want || expires != tt.expires {
			t.Errorf("%q: got %s, and the key expires in %d ms, want %s and %d", tt.line, commandtest.Show(&reply), expires, tt.want, tt.expires)
		}
	}
}
