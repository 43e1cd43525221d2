package hash_test

import (
	"testing"

	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func TestHashes(t *testing.T) {
	commandtest.Answers(t, [][2]string{
		{"HSET h b 1 a 2 b 3", "2"},
		{"HGETALL h", `["b" "3" "a" "2"]`},
		{"HINCRBY h a 9223372036854775807", "ERR increment or decrement would overflow"},
		{"HINCRBY h c 5", "5"},
		{"HINCRBYFLOAT h c -0.5", `"4.5"`},
		{"HINCRBY h c 5", "ERR hash value is not an integer"},
		{"HRANDFIELD h 9", `["b" "a" "c"]`},
		{"HRANDFIELD h 3 WITHVALUES", `["b" "3" "a" "2" "c" "4.5"]`},
		{"HRANDFIELD h -1048577", "ERR more than 1048576 random elements at a time: ask for fewer"},
		{"HSCAN h 0 MATCH [ab]", `["0" ["b" "3" "a" "2"]]`},
		{"HSCAN h 0 TYPE hash", "ERR syntax error"},
		{"OBJECT ENCODING h", `"listpack"`},
		{"PEXPIRE h 500", "1"},
		{"HDEL h a b x a", "2"},
		{"PTTL h", "500"},
		{"HDEL h c", "1"},
		{"EXISTS h", "0"},
		{"SET h v", "OK"},
		{"HSET h a 1", commandtest.WrongType},
		{"HSCAN h 0 COUNT 0", commandtest.WrongType},
	})
}

// TestFieldsExpire follows the documentation of Redis 7.4.
func TestFieldsExpire(t *testing.T) {
	commandtest.Answers(t, [][2]string{
		{"HSET h a 1 b 2 c 3", "3"},
		{"HEXPIRE h 10 FIELDS 3 a b x", "[1 1 -2]"},
		{"HTTL h FIELDS 3 a c x", "[10 -1 -2]"},
		{"HPTTL h FIELDS 1 a", "[10000]"},
		{"HPEXPIRETIME h FIELDS 1 a", "[1000000010000]"},
		{"HEXPIRETIME h FIELDS 1 a", "[1000000010]"},
		{"HPEXPIRE h 10001 LT FIELDS 2 a c", "[0 1]"},
		{"HPEXPIRE h 10001 GT FIELDS 2 a c", "[1 0]"},
		{"HTTL h FIELDS 1 a", "[11]"},
		{"HEXPIRE h 5 NX FIELDS 1 a", "[0]"},
		{"HPERSIST h FIELDS 3 c c x", "[1 -1 -2]"},
		{"HEXPIRE h 5 XX FIELDS 2 a c", "[1 0]"},
		{"HINCRBY h a 5", "6"},
		{"HTTL h FIELDS 1 a", "[5]"},
		{"HSET h a 1", "0"},
		{"HTTL h FIELDS 1 a", "[-1]"},
		{"HEXPIREAT h 1 FIELDS 1 b", "[2]"},
		{"HGETALL h", `["a" "1" "c" "3"]`},
		{"HPEXPIRE h 0 FIELDS 2 a c", "[2 2]"},
		{"EXISTS h", "0"},
		{"HEXPIRE h 5 FIELDS 2 a c", "[-2 -2]"},
		{"HTTL h FIELDS 1 a", "[-2]"},
		{"HEXPIRE h -1 FIELDS 1 a", "ERR invalid expire time, must be >= 0"},
		{"HEXPIRE h 70368744177 FIELDS 1 a", "ERR invalid expire time in 'hexpire' command"},
		{"HEXPIRE h 5 FIELDS 0 a", "ERR Parameter `numFields` should be greater than 0"},
		{"HEXPIRE h 5 FIELDS 2 a", "ERR wrong number of arguments"},
		{"HEXPIRE h 5 NX GT FIELDS 1 a", "ERR Multiple condition flags specified"},
		{"HTTL h FIELDS 0 a", "ERR Number of fields must be a positive integer"},
		{"SET h v", "OK"},
		{"HTTL h FIELDS 1 a", commandtest.WrongType},
	})
}

// TestFieldsInOneStep follows the documentation and the tests of Redis 8.0.
func TestFieldsInOneStep(t *testing.T) {
	const (
		noFields   = "ERR Mandatory argument FIELDS is missing or not at the right position"
		mismatch   = "ERR The `numfields` parameter must match the number of arguments"
		notCounted = "ERR Number of fields must be a positive integer"
	)
	commandtest.Answers(t, [][2]string{
		{"HSETEX h FXX FIELDS 1 a 1", "0"},
		{"EXISTS h", "0"},
		{"HSETEX h FNX EX 10 FIELDS 2 a 1 b 2", "1"},
		{"HSETEX h FNX FIELDS 2 c 3 a 9", "0"},
		{"HSETEX h PX 5 FXX FIELDS 2 a 9 c 3", "0"},
		{"HGETALL h", `["a" "1" "b" "2"]`},
		{"HTTL h FIELDS 2 a b", "[10 10]"},
		{"HSETEX h KEEPTTL FIELDS 2 a 3 c 4", "1"},
		{"HTTL h FIELDS 2 a c", "[10 -1]"},
		{"HSETEX h FIELDS 1 a 5", "1"},
		{"HTTL h FIELDS 1 a", "[-1]"},
		{"HSETEX h PXAT 1000000005000 FIELDS 2 a 6 a 7", "1"},
		{"HPTTL h FIELDS 1 a", "[5000]"},
		{"HSETEX h EXAT 0 FIELDS 2 c 1 d 1", "1"},
		{"HGETALL h", `["a" "7" "b" "2"]`},

		{"HGETEX h FIELDS 3 a x b", `["7" nil "2"]`},
		{"HTTL h FIELDS 2 a b", "[5 10]"},
		{"HGETEX h EX 20 FIELDS 2 a x", `["7" nil]`},
		{"HGETEX h PERSIST FIELDS 2 b b", `["2" "2"]`},
		{"HTTL h FIELDS 3 a b x", "[20 -1 -2]"},
		{"HGETEX h PX 0 FIELDS 3 a a b", `["7" nil "2"]`},
		{"EXISTS h", "0"},
		{"HGETEX h EX 5 FIELDS 2 a b", "[nil nil]"},

		{"HSET h a 1 b 2 c 3", "3"},
		{"HGETDEL h FIELDS 3 a x a", `["1" nil nil]`},
		{"HGETALL h", `["b" "2" "c" "3"]`},
		{"HGETDEL h FIELDS 2 c b", `["3" "2"]`},
		{"EXISTS h", "0"},
		{"HGETDEL h FIELDS 1 a", "[nil]"},

		{"HGETDEL h FIELDS 0", "ERR wrong number of arguments for 'hgetdel' command"},
		{"HGETDEL h XFIELDX 1 a", noFields},
		{"HGETDEL h FIELDS 2 a", mismatch},
		{"HGETDEL h FIELDS 0 a", notCounted},
		{"HGETDEL h FIELDS 9223372036854775808 a", notCounted},
		{"HGETEX h PXAT 1 1", "ERR unknown argument: 1"},
		{"HGETEX h EX 1 FIELDS", "ERR wrong number of arguments for 'hgetex' command"},
		{"HGETEX h PERSIST 1 FIELDS 1 a", "ERR unknown argument: 1"},
		{"HGETEX h EX 1 PX 1 FIELDS 1 a", "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified"},
		{"HGETEX h FIELDS 2 a", "ERR wrong number of arguments"},
		{"HGETEX h FIELDS -1 a", "ERR invalid number of fields"},
		{"HGETEX h EX x FIELDS 1 a", "ERR value is not an integer or out of range"},
		{"HGETEX h PX -1 FIELDS 1 a", "ERR invalid expire time, must be >= 0"},
		{"HGETEX h PXAT 70368744177664 FIELDS 1 a", "ERR invalid expire time in 'hgetex' command"},
		{"HSETEX h EX 70368744177 FIELDS 1 a 1", "ERR invalid expire time in 'hsetex' command"}, // only because of what time it is
		{"SET h v", "OK"},
		{"HGETDEL h XFIELDX 1 a", commandtest.WrongType},
		{"HGETEX h EX x FIELDS 1 a", commandtest.WrongType},
		{"HSETEX h FIELDS 1 a 1", commandtest.WrongType},
		{"HSETEX h gt FIELDS 1 a 1", "ERR unknown argument: gt"},
	})
}

// TestEventsOfFieldsInOneStep compares what these commands tell with the tests of Redis 8.0.
func TestEventsOfFieldsInOneStep(t *testing.T) {
	s := commandtest.NewStore(t)
	for _, tt := range [][2]string{
		{"HSETEX h FIELDS 3 a 1 b 2 c 3", "hset"},
		{"HGETEX h FIELDS 1 a", ""},
		{"HGETEX h PX 0 FIELDS 1 a", "hdel"},
		{"HGETEX h EX 100 FIELDS 2 a b", "hexpire"},
		{"HGETEX h PERSIST FIELDS 2 b c", "hpersist"},
		{"HGETEX h PERSIST FIELDS 2 b c", ""},
		{"HGETDEL h FIELDS 2 a b", "hdel"},
		{"HGETDEL h FIELDS 1 b", ""},
		{"HSETEX h FNX FIELDS 1 c 3", ""},
		{"HSETEX h PX 100 FIELDS 1 c 3", "hset hexpire"},
		{"HSETEX h FNX EXAT 1 FIELDS 1 d 4", "hset hdel"},
		{"HSETEX h FXX PX 0 FIELDS 1 c 3", "hset hdel del"},
		{"HSETEX h PX 0 FIELDS 1 c 3", "new hset hdel del"},
		{"HSETEX h EX 100 FIELDS 1 c 3", "hset hexpire"},
		{"HGETEX h PX 0 FIELDS 1 c", "hdel del"},
		{"HSETEX h FIELDS 1 c 3", "hset"},
		{"HGETDEL h FIELDS 1 c", "hdel del"},
	} {
		s.ExpectEvents(tt[0], tt[1])
	}
}
