package zset_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestSortedSetsAsInRedis compares random calls on sorted sets with Redis's answers.
func TestSortedSetsAsInRedis(t *testing.T) {
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	one := func(words ...string) func() string { return func() string { return words[r.IntN(len(words))] } }
	member := one("a", "b", "c", "d", "e", "1", "", "\x00\r\n\xff", strings.Repeat("long", 30))
	score := one("1", "2", "2", "3", "-1", "0", "-0", "1.5", "inf", "-inf", "+inf", "1e20", "0x10", "nan", "", "x", "-2.25e0")
	bound := one("1", "2", "(2", "(1", "-1", "0", "3", "-inf", "+inf", "(inf", "1.5", "", "(", "x", "nan")
	rank := one("0", "1", "2", "-1", "-2", "-100", "100", "x", "-9223372036854775808", "9223372036854775807")
	place := one("-", "+", "[a", "(a", "[b", "(c", "[e", "[", "(", "a")
	number := one("0", "1", "2", "-1", "10", "x")
	key := one("{z}1", "{z}2", "{z}3", "{z}set", "{z}lex", "{z}none", "{z}text")
	options := one("withscores", "limit 0 2", "limit 1 1", "limit 1 -1", "limit -1 5", "rev", "byscore", "bylex", "limit 1")
	aggregate := one("weights 1 2", "weights 2 -1.5", "aggregate min", "aggregate max", "aggregate sum", "withscores", "aggregate", "weights 1 inf", "weights x 1")
	templates := []string{
		"zadd KEY SCORE MEMBER", "zadd KEY SCORE MEMBER SCORE MEMBER SCORE MEMBER", "zadd KEY ADD SCORE MEMBER", "zadd KEY ADD ADD SCORE MEMBER", "zincrby KEY SCORE MEMBER",
		"zadd {z}lex 0 MEMBER 0 MEMBER", "zadd {z}lex 0 MEMBER", "zadd {z}1 SCORE MEMBER SCORE MEMBER", "zadd {z}2 SCORE MEMBER SCORE MEMBER", "sadd {z}set MEMBER MEMBER",
		"zrem KEY MEMBER", "zrem KEY MEMBER MEMBER", "zcard KEY", "zscore KEY MEMBER", "zmscore KEY MEMBER MEMBER", "zrank KEY MEMBER", "zrevrank KEY MEMBER",
		"zrange KEY RANK RANK", "zrange KEY RANK RANK OPTION", "zrange KEY BOUND BOUND byscore OPTION", "zrange {z}lex PLACE PLACE bylex OPTION",
		"zrange KEY BOUND BOUND byscore rev OPTION", "zrangestore KEY KEY RANK RANK OPTION", "zrangestore {z}3 KEY BOUND BOUND byscore OPTION", "zrangestore {z}3 KEY BOUND BOUND byscore",
		"zrevrange KEY RANK RANK OPTION", "zrangebyscore KEY BOUND BOUND OPTION", "zrangebyscore KEY BOUND BOUND OPTION OPTION", "zrevrangebyscore KEY BOUND BOUND OPTION",
		"zrangebylex {z}lex PLACE PLACE OPTION", "zrevrangebylex {z}lex PLACE PLACE OPTION", "zrangebylex {z}lex PLACE PLACE", "zrevrangebylex {z}lex PLACE PLACE",
		"zcount KEY BOUND BOUND", "zlexcount {z}lex PLACE PLACE", "zremrangebyrank KEY RANK RANK", "zremrangebyscore KEY BOUND BOUND", "zremrangebylex {z}lex PLACE PLACE",
		"zpopmin KEY", "zpopmax KEY", "zpopmin KEY NUMBER", "zpopmax KEY NUMBER", "zmpop 2 KEY KEY min", "zmpop 2 KEY KEY max count NUMBER", "zmpop NUMBER KEY min",
		"zunion 2 KEY KEY AGGREGATE", "zinter 2 KEY KEY AGGREGATE", "zdiff 2 KEY KEY AGGREGATE", "zunion 2 KEY KEY AGGREGATE AGGREGATE withscores",
		"zinter 2 KEY KEY AGGREGATE AGGREGATE withscores", "zdiff 2 KEY KEY withscores", "zunion NUMBER KEY KEY", "zinter 3 KEY KEY KEY", "zdiff 3 KEY KEY KEY",
		"zunionstore KEY 2 KEY KEY AGGREGATE", "zinterstore KEY 2 KEY KEY AGGREGATE", "zdiffstore KEY 2 KEY KEY", "zdiffstore KEY 2 KEY KEY AGGREGATE", "zunionstore KEY NUMBER KEY",
		"zintercard 2 KEY KEY", "zintercard 2 KEY KEY limit NUMBER", "zintercard NUMBER KEY", "zscan KEY 0", "zscan KEY 0 match [a-c]*", "zscan KEY x", "zscan KEY 0 count 0",
		"set {z}text 1", "type KEY", "zrandmember {z}absent", "zrandmember KEY 0", "zrandmember KEY x", "zrandmember KEY 100 withscores", "exists KEY",
	}
	var calls [][][]byte
	for range 30_000 {
		var call []string
		template := templates[r.IntN(len(templates))]
		for word := range strings.FieldsSeq(template) {
			draw := map[string]func() string{
				"KEY": key, "SCORE": score, "MEMBER": member, "BOUND": bound, "RANK": rank, "PLACE": place, "NUMBER": number, "ADD": one("nx", "xx", "gt", "lt", "ch", "incr"),
			}[word]
			switch {
			case draw != nil:
				call = append(call, draw())
			case word == "OPTION":
				call = append(call, strings.Fields(options())...)
			case word == "AGGREGATE":
				call = append(call, strings.Fields(aggregate())...)
			default:
				call = append(call, word)
			}
		}
		// Redis guarantees ranges by member only where all scores are the same, as in one of the keys.
		line, onlyZero := strings.Join(call, " "), strings.HasPrefix(template, "zadd {z}lex")
		if strings.Contains(line, "bylex") && call[1] != "{z}lex" || isGiven(call, "{z}lex") && !onlyZero {
			continue
		}
		calls = append(calls, commandtest.List(call...))
	}
	s := commandtest.NewStore(t)
	s.MaxBytes = 1 << 20
	for i, want := range commandtest.AskRedis(t, calls) {
		zeros := strings.NewReplacer(`"-0"`, `"0"`) // how a set came about decides in Redis which one it keeps
		got, want := zeros.Replace(s.Call(commandtest.TextsOf(calls[i])...)), zeros.Replace(want)
		if name := string(calls[i][0]); name == "zscan" || name == "zrandmember" { // in any order
			got, want = fmt.Sprint(commandtest.SortedWords(got)), fmt.Sprint(commandtest.SortedWords(want))
		}
		if got != want {
			t.Fatalf("call %d, %.200q: got %.400s, want %.400s", i, calls[i], got, want)
		}
	}
}

// isGiven reports whether a call may give members of a key scores.
func isGiven(call []string, key string) bool {
	return call[1] == key && (call[0] == "zadd" || call[0] == "zincrby" || strings.HasSuffix(call[0], "store"))
}

// TestSortedSetsMoveBetweenServers restores on Redis what DUMP returns here, and the other way round.
func TestSortedSetsMoveBetweenServers(t *testing.T) {
	for _, fill := range []struct {
		members int
		member  string
	}{{1, "%d"}, {100, "%d"}, {100, "member %d"}, {600, "%d"}, {3, strings.Repeat("\x00", 70) + "%d"}} {
		call := commandtest.List("zadd", "k", "inf", "", "-inf", "\xff")
		for i := range fill.members {
			call = append(call, fmt.Appendf(nil, "%v", float64(i*i-500)/8), fmt.Appendf(nil, fill.member, i*311-1000))
		}
		s, read := commandtest.NewStore(t), commandtest.List("zrange", "k", "0", "-1", "withscores")
		s.MaxBytes = 1 << 20
		s.Call(commandtest.TextsOf(call)...)
		dump, want, encoding := command.New("dump", []byte("k")), s.Call(commandtest.TextsOf(read)...), commandtest.List("object", "encoding", "k")
		answers := commandtest.AskRedis(t, [][][]byte{
			commandtest.List("restore", "k", "0", string(s.Run(&dump).Bulk)), read, encoding, commandtest.List("flushall"), call, commandtest.List("dump", "k"),
		})
		if answers[0] != "OK" || answers[1] != want || answers[2] != s.Call(commandtest.TextsOf(encoding)...) {
			t.Errorf("%d members: Redis answers %s and has %.200s as %s, want %.200s", fill.members, answers[0], answers[1], answers[2], want)
		}
		payload, err := strconv.Unquote(answers[5])
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Call("restore", "k", "0", payload, "replace"); got != "OK" || s.Call(commandtest.TextsOf(read)...) != want {
			t.Errorf("%d members: what Redis dumps is restored with the answer %s", fill.members, got)
		}
	}
}

func TestSortedSets(t *testing.T) {
	long := strings.Repeat("x", 65)
	commandtest.Answers(t, [][2]string{
		{"ZADD z 1 a 2 b 3 c", "3"},
		{"ZADD z XX CH 5 a 6 x", "1"},
		{"ZADD z GT 4 a 7 b", "0"},
		{"ZRANK z a WITHSCORE", `[1 "5"]`},
		{"ZREVRANK z a WITHSCORE", `[1 "5"]`},
		{"ZRANK z x WITHSCORE", "nil"},
		{"ZRANK z x WITHSCORES", "ERR syntax error"},
		{"ZRANK z x WITHSCORE y", "ERR wrong number of arguments for 'zrank' command"},
		{"OBJECT ENCODING z", `"listpack"`},
		{"ZADD z 0 " + long, "1"},
		{"ZREM z " + long, "1"},
		{"OBJECT ENCODING z", `"skiplist"`},
		{"ZADD n 0.1 a 1e17 b 123456789012345678901 c 1e-7 d 0.000012 e 1e100 f -0 g 1e-300 h 12345.678 i -1e21 j", "10"},
		// Redis 7.2 writes the fewest digits, and 7.0 always up to 17.
		{"ZMSCORE n a b c d e f", `["0.1" "100000000000000000" "123456789012345680000" "1e-7" "0.000012" "1e+100"]`},
		{"ZMSCORE n g h i j k", `["0" "1e-300" "12345.678" "-1e+21" nil]`},
		{"ZINCRBY n nan a", "ERR value is not a valid float"},
		{"ZADD i -inf a", "1"},
		{"ZADD i INCR +inf a", "ERR resulting score is not a number (NaN)"},
		{"ZADD i NX INCR +inf a", "nil"},
		{"ZADD n 1e400 a", "ERR value is not a valid float"},
		{"ZADD n 1e-400 a", "ERR value is not a valid float"},
		{"ZRANDMEMBER z -1048577", "ERR more than 1048576 random elements at a time: ask for fewer"},
		// Redis guarantees nothing where scores differ, but applications take it that members which rise with their scores are found.
		{"ZADD l 1 a 2 b 3 c 4 d", "4"},
		{"ZRANGE l [b (d BYLEX", `["b" "c"]`},
		{"ZRANGE l [c - BYLEX REV LIMIT 1 5", `["b" "a"]`},
		{"ZRANGEBYLEX l [f [g", "[]"},
		{"ZRANGEBYLEX l (b (b", "[]"},
		{"ZLEXCOUNT l (a +", "3"},
		{"ZREMRANGEBYLEX l - [a", "1"},
		{"PEXPIRE z 500", "1"},
		{"ZPOPMAX z 5", `["b" "7" "a" "5" "c" "3"]`},
		{"EXISTS z", "0"},
	})
}
