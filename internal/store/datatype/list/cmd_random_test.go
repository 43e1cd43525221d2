package list_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestListsAsInRedis compares random calls on lists, and SORT. Some lists grow long.
func TestListsAsInRedis(t *testing.T) {
	forms := strings.Split(`lpush K E E|rpush K E E E|rpush K E|lpushx K E|rpushx K E E|lpop K|rpop K|lpop K N|rpop K N|llen K|lindex K N|lset K N E|lrange K N N
		lrange K 0 -1|linsert K before E E|linsert K after E E|linsert K E E E|lrem K N E|lpos K E|lpos K E rank N count N|lpos K E maxlen N rank N
		lmove K K left right|lmove K K right right|lmove K K left E|rpoplpush K K|lmpop 2 K K left|lmpop 1 K right count N|lmpop N K K left
		sort K alpha|sort K limit N N desc alpha|sort K by nosort get # get E|sort K get K* alpha|sort K store K alpha|sort K E N
		sort_ro K alpha desc|sort K|sadd s E|sort s alpha limit N N|sort s by nosort alpha store K|type K|del K|set text E|copy K K|rename K K`, "|")
	var lines []string
	for _, form := range forms {
		for line := range strings.SplitSeq(form, "\n") {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	// Redis takes elements for equal up to a zero byte when it sorts, and leaves equal ones in any order.
	elements := []string{"a", "b", "c", "1", "2", "-3", "10", "1.5", "", "\r\n\xff", "9223372036854775807", "x", " 7", "0x1f", "inf", strings.Repeat("long", 100)}
	numbers := []string{"0", "1", "2", "3", "-1", "-2", "-3", "5", "40", "-40", "9223372036854775807", "-9223372036854775807", "x", ""}
	keys := []string{"k", "l", "m"}
	pick := func(from []string) string { return from[r.IntN(len(from))] }
	var calls [][][]byte
	for i := range 30_000 {
		line := pick(lines)
		if i/1000%4 == 1 && r.IntN(2) == 0 {
			line = "rpush K E E E" // now they grow
		}
		var call [][]byte
		for word := range strings.FieldsSeq(line) {
			switch word {
			case "E":
				word = pick(elements)
			case "N":
				word = pick(numbers)
			case "K", "K*":
				star := word[1:]
				if word = pick(keys); r.IntN(30) == 0 {
					word = "text"
				}
				word += star
			}
			call = append(call, []byte(word))
		}
		calls = append(calls, call)
	}
	commandtest.CompareWithRedis(t, calls)
}
