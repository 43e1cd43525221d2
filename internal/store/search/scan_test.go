package search_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
)

// scan reads a cursor until it has enough rows. A small capacity forces many lists and batches.
func (c *cluster) scan(steps string, capacity, enough int) (rows [][]byte, _ error) {
	var s *search.Scan
	for c.loads = 0; s == nil || !s.Done && len(rows) < enough; rows = append(rows, s.Rows...) {
		r := must(search.Parse(words("FT.AGGREGATE;i;"+steps+";WITHCURSOR"), index, len(c.views), always))
		if s != nil {
			r.Continue(s)
		}
		s, r.Scan.CapacityBytes = r.Scan, capacity
		if err := c.execute(r); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func TestCursorsEqualWholeResultsWhileShardsChange(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 5))
	numbers := random.Perm(400)
	layouts := []*cluster{
		oneShard(numbers),
		new(cluster).fill(numbers, 12, func(int) int { return random.IntN(12) }),
		new(cluster).fill(numbers, 3, func(key int) int { return key / 300 }),
	}
	c := oneShard(numbers)
	c.afterRound = func() { c.views = layouts[random.IntN(len(layouts))].views }
	for _, steps := range []string{
		"*", "nothing", "*;LOAD;*", "*;LIMIT;0;0", "w3;LOAD;1;__key;LIMIT;30;20", "*;INKEYS;2;k7;k1;LOAD;*",
		"*;FILTER;@n%3==0;LIMIT;50;60;FILTER;@n%2==0;APPLY;upper(@t);AS;u", "*;SORTBY;2;@n;DESC",
		"*;LOAD;*;SORTBY;5;@absent;@g;DESC;@v;ASC;LIMIT;7;999", "word|w3;ADDSCORES;LOAD;1;n;SORTBY;1;@__score;MAX;999",
		"*;FILTER;@n>9;APPLY;log(@n-99)-4;AS;x;SORTBY;1;@x;MAX;999", "*;APPLY;split(@t,' ');AS;x;SORTBY;2;@x;DESC;MAX;999",
		"*;LIMIT;0;5;APPLY;@t+1;AS;x", "*;SORTBY;1;@n;LIMIT;0;5;APPLY;case(@n<5,1,@t)+1;AS;x",
		"*;LIMIT;0;0;SORTBY;1;@n;MAX;1", "word|w3;SCORER;BM25STD.NORM;ADDSCORES;SORTBY;1;@__score;MAX;30",
		queries[8][:len(queries[8])-1] + "1;@d;MAX;999",
	} {
		whole, wantErr := c.run("FT.AGGREGATE;i;"+steps, 1)
		var want [][]byte
		for i := 1; i < len(whole.Array); i++ {
			want = append(want, command.AppendReply(nil, &whole.Array[i]))
		}
		for _, capacity := range []int{1, 5000, 1 << 20} {
			got, err := c.scan(steps, capacity, 999)
			if !slices.EqualFunc(got, want, bytes.Equal) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("%s in %d bytes:\n got %q, %v\nwant %q, %v", steps, capacity, got, err, want, wantErr)
			}
		}
	}
}

// Other documents come and go, which also changes the statistics of scores.
func TestCursorsReturnUnchangedDocumentsOnce(t *testing.T) {
	random, c := rand.New(rand.NewPCG(6, 6)), new(cluster)
	stable := random.Perm(100)
	c.afterRound = func() {
		c.fill(slices.Concat(stable, random.Perm(random.IntN(200))), 1, func(int) int { return 0 })
	}
	for _, order := range []string{"", ";SORTBY;1;@n;MAX;9999", ";ADDSCORES;SORTBY;1;@__score;MAX;9999"} {
		c.afterRound()
		all := bytes.Join(must(c.scan("~word;APPLY;format('<%s>',@__key);AS;k"+order, 1000, 9999)), nil)
		for i := range stable {
			if n := bytes.Count(all, fmt.Appendf(nil, "<k%d>", i)); n != 1 {
				t.Fatalf("%q: k%d appears %d times", order, i, n)
			}
		}
	}
}

func TestCursorsLoadOnlyTheirBatches(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 7))
	c := new(cluster).fill(random.Perm(6000), 12, func(int) int { return random.IntN(12) })
	for _, steps := range []string{"", ";FILTER;@padding==''", ";SORTBY;1;@n;LIMIT;3000;9999"} {
		for _, enough := range []int{1, 9999} {
			rows := len(must(c.scan("*;LOAD;*"+steps, 100_000, enough)))
			if rows == 0 || rows > enough+200 || c.loads > rows*11/10 {
				t.Errorf("%q: %d loads for %d rows, of which %d were needed", steps, c.loads, rows, enough)
			}
		}
	}
}
