package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/respreply"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// fixedLoan is a [kv.Lender] of so many bytes.
type fixedLoan int

func (l fixedLoan) Lend(int) int { return int(l) }

func TestEncodedRepliesEqualBuiltOnes(t *testing.T) {
	l, k := withListAndSet(t, engine.NewMemory(), 5000)
	data, _ := l.propose(t, noon, numbered("hset h", "f# "+strings.Repeat("#", 70_000), 0, 3),
		numbered("sadd s", "m#", 0, 300), words("xadd x 1-1 a b c d"), words("xadd x 22-2 e f"),
		words("geoadd g 13 38 a 13.1 38 b"))
	l.apply(t, data)
	var answers kv.Answers
	encoded := func(line string, encoding command.Encoding, loan fixedLoan) command.Reply {
		answers.From(k)
		answers.Borrow(loan)
		answers.EncodeAs(encoding)
		return answers.Read(l.machine, new(words(line)))
	}
	for _, line := range []string{
		"hgetall h", "hkeys h", "smembers s", "sinter s s", "lrange l 0 -1", "zrange z 0 -1 withscores",
		"xrange x - +", "xrevrange x + - count 1", "geosearch g frommember a byradius 99 km asc withcoord",
	} {
		for _, encoding := range []command.Encoding{command.RESP2, command.RESP3} {
			// A refused read leaves nothing behind for the next one.
			if reply := encoded("hgetall h", encoding, 200_000); !kv.TakesTooLong(&reply) {
				t.Fatalf("a reply beyond the loan: got %s", text(reply))
			}
			want := resp.NewWriter(nil, resp.Protocol2)
			respreply.SetEncoding(want, encoding)
			respreply.Write(want, new(read(l.machine, k, words(line))), nil)
			if got := encoded(line, encoding, 1<<20); string(got.Spooled().Head) != string(want.Bytes()) {
				t.Errorf("%s in encoding %d: got %s, want %s", line, encoding, text(got), quoted(want.Bytes()))
			}
		}
	}
}
