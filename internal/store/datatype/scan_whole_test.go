package datatype_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// Applications rely on one call returning a listpack or an intset whole, whatever the cursor and COUNT are.
func TestScanReturnsCompactEncodingsWhole(t *testing.T) {
	for _, tt := range []struct {
		add, scan, encoding string
		size, width         int
	}{
		{"sadd k %d", "sscan", "intset", 512, 1},
		{"sadd k %d", "sscan", "hashtable", 513, 1},
		{"sadd k m%063d", "sscan", "listpack", 20, 1},
		{"sadd k m%063d", "sscan", "listpack", 128, 1},
		{"sadd k m%063d", "sscan", "hashtable", 129, 1},
		{"hset k f%063d v", "hscan", "listpack", 512, 2},
		{"hset k f%063d v", "hscan", "hashtable", 513, 2},
		{"zadd k %d m%063[1]d", "zscan", "listpack", 128, 2},
		{"zadd k %d m%063[1]d", "zscan", "skiplist", 129, 2},
	} {
		s := commandtest.NewStore(t)
		do := func(line string) command.Reply {
			args := commandtest.Split(line)
			spec, err := command.Resolve(args)
			if err != nil {
				t.Fatal(err)
			}
			return s.Run(&command.Operation{Spec: spec, Args: args})
		}
		for i := range tt.size {
			do(fmt.Sprintf(tt.add, i))
		}
		if got := do("object encoding k").Bulk; string(got) != tt.encoding {
			t.Fatalf("%+v: the encoding is %s", tt, got)
		}
		for _, cursor := range []string{"0", "99999999"} {
			page := do(tt.scan + " k " + cursor + " count 10").Array
			whole := string(page[0].Bulk) == "0" && len(page[1].Array) == tt.size*tt.width
			if whole != (tt.encoding == "intset" || tt.encoding == "listpack") {
				t.Errorf("%+v from %s: got %d elements and cursor %s", tt, cursor, len(page[1].Array), page[0].Bulk)
			}
			if whole && tt.scan == "zscan" {
				if want := do("zrange k 0 -1 withscores"); commandtest.Show(&page[1].Array[0]) != commandtest.Show(&want.Array[0]) {
					t.Errorf("ZSCAN begins with %s, not with the lowest score", commandtest.Show(&page[1].Array[0]))
				}
			}
		}
	}
}
