package search_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

func always() bool { return true }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func words(line string) [][]byte { return bytes.Split([]byte(line), []byte(";")) }

var index = must(schema.Parse(words("i;SCHEMA;n;NUMERIC;t;TEXT;g;TAG;v;VECTOR;FLAT;6;TYPE;FLOAT32;DIM;1;DISTANCE_METRIC;L2")))

// cluster has the hashes k0, k1 and so on in memory, and counts the work of a request.
type cluster struct {
	views         []search.View
	rounds, loads int
	padding       []byte // an unindexed field of each hash
	afterRound    func()
}

// fill replaces all hashes. Their fields derive from a number for each.
func (c *cluster) fill(numbers []int, shards int, shardOf func(key int) int) *cluster {
	builders, contents, analyzer := make([]*segment.Builder, shards), map[string][][]byte{}, schema.NewAnalyzer(index)
	for i := range builders {
		builders[i] = segment.NewBuilder(index)
	}
	for i, n := range numbers {
		key := fmt.Sprint("k", i)
		pairs := words(fmt.Sprintf("n;%d;t;%sw%d;g;g%d;v", n, strings.Repeat("word ", n%5), n%7, n%11))
		contents[key] = append(pairs, binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(n%97))))
		builders[shardOf(i)].Add(must(analyzer.Analyze([]byte(key), schema.Content{Pairs: contents[key]})))
	}
	c.views = nil
	for _, b := range builders {
		c.views = append(c.views, search.View{
			Segments: []segment.Live{{Segment: must(b.Segment())}},
			Content: func(key []byte) (schema.Content, error) {
				c.loads++
				return schema.Content{Pairs: append(contents[string(key)], []byte("padding"), c.padding)}, nil
			},
		})
	}
	return c
}

func (c *cluster) run(line string, expectedShards int) (command.Reply, error) {
	c.rounds, c.loads = 0, 0
	r, err := search.Parse(words(line), index, expectedShards, always)
	if err == nil {
		err = c.execute(r)
	}
	if err != nil {
		return command.Reply{}, err
	}
	return r.Reply(2), nil
}

func (c *cluster) execute(r *search.Request) (err error) {
	for c.rounds = 0; err == nil; c.rounds++ {
		message, more := r.Next()
		if !more {
			return nil
		}
		if c.rounds > 20 {
			panic("too many rounds")
		}
		if c.rounds > 0 && c.afterRound != nil {
			c.afterRound()
		}
		answers := make([][]byte, len(c.views))
		for i := 0; i < len(answers) && err == nil; i++ {
			answers[i], err = search.Answer(message, index, c.views[i], always)
		}
		if err == nil {
			err = r.Receive(answers)
		}
	}
	return err
}

func oneShard(numbers []int) *cluster {
	return new(cluster).fill(numbers, 1, func(int) int { return 0 })
}

var queries = []string{
	"*", "@n:[50 +inf];SORTBY;n;DESC", "*;SORTBY;g;RETURN;1;n", "word|w3", "word|w3;WITHSCORES;RETURN;1;t",
	"*=>[KNN 120 @v $p];PARAMS;2;p;AAAA;DIALECT;2",
	"word=>[KNN 120 @v $p AS d];PARAMS;2;p;AAAA;DIALECT;2;SORTBY;n",
	"word=>[KNN 120 @v $p AS d];PARAMS;2;p;AAAA;DIALECT;2;SORTBY;d;DESC;RETURN;1;d",
	"@v:[VECTOR_RANGE 900 $p]=>{$YIELD_DISTANCE_AS: d};PARAMS;2;p;AAAA;DIALECT;2;SORTBY;d",
}

// A page is a slice of the whole result of one shard, however the keys are spread.
func TestPagesAreIndependentOfShards(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	numbers := random.Perm(400)
	single := oneShard(numbers)
	even := new(cluster).fill(numbers, 12, func(int) int { return random.IntN(12) })
	skewed := new(cluster).fill(numbers, 12, func(key int) int { return numbers[key] / 300 })
	for _, q := range queries {
		whole := must(single.run("FT.SEARCH;i;"+q+";LIMIT;0;9223372036854775807", 1)).Array
		total := int(whole[0].Int)
		width := (len(whole) - 1) / total
		for i := range 90 {
			offset, count := random.IntN(total+20)*random.IntN(2), random.IntN(40)
			if count == 0 {
				offset = 0 // as Redis requires
			}
			line := fmt.Sprintf("FT.SEARCH;i;%s;LIMIT;%d;%d", q, offset, count)
			want := slices.Concat(whole[:1], whole[1+width*min(offset, total):1+width*min(offset+count, total)])
			got := must([]*cluster{single, even, skewed}[i%3].run(line, 1+11*random.IntN(2)))
			if !reflect.DeepEqual(got.Array, want) {
				t.Fatalf("%s on cluster %d:\n got %v\nwant %v", line, i%3, got.Array, want)
			}
		}
	}
}

func TestPagesLoadFewDocuments(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 2))
	c := new(cluster).fill(random.Perm(6000), 12, func(int) int { return random.IntN(12) })
	for options, most := range map[string]struct{ rounds, loads int }{
		"0;0": {1, 0}, "0;10": {1, 60}, "0;3000": {1, 3700}, "4000;10": {2, 12}, "4000;10;NOCONTENT": {1, 0},
	} {
		if must(c.run("FT.SEARCH;i;*;LIMIT;"+options, 12)); c.rounds > most.rounds || c.loads > most.loads {
			t.Errorf("LIMIT %s took %d rounds and %d loads, want at most %+v", options, c.rounds, c.loads, most)
		}
	}
}

// Even if all documents change between rounds, the search ends, with the page of the last state.
func TestPagesUnderWrites(t *testing.T) {
	random, numbers, c := rand.New(rand.NewPCG(3, 3)), make([]int, 300), new(cluster)
	c.afterRound = func() {
		base := random.IntN(1000)
		for i := range numbers {
			numbers[i] = base + random.IntN(300)
		}
		c.fill(numbers, 6, func(key int) int { return key % 6 })
	}
	for i := range 20 {
		c.afterRound()
		line := fmt.Sprintf("FT.SEARCH;i;-@g:{g1|g2};SORTBY;n;LIMIT;%d;10", 10*i)
		if got, want := must(c.run(line, 6)), must(oneShard(numbers).run(line, 1)); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s:\n got %v\nwant %v", line, got, want)
		}
	}
}

func TestOversizedPage(t *testing.T) {
	c := oneShard(make([]int, 10))
	c.padding = make([]byte, 61<<20)
	if _, err := c.run("FT.SEARCH;i;*", 1); err == nil || !strings.Contains(err.Error(), "smaller LIMIT") || c.loads > 1 {
		t.Errorf("got %v after %d loads", err, c.loads)
	}
	// These rows fit into memory, but not into a message between nodes.
	c.padding = c.padding[:7<<20]
	if _, err := c.run("FT.AGGREGATE;i;*;LOAD;1;padding", 1); err == nil || !strings.Contains(err.Error(), "from one shard") {
		t.Errorf("got %v", err)
	}
	for line, want := range map[string]int{"FT.SEARCH;i;*": 21, "FT.AGGREGATE;i;*;LOAD;1;padding": 11} {
		c.views[0].Origin = must(search.Parse(words(line), index, 1, always))
		if reply, err := c.run(line, 1); len(reply.Array) != want {
			t.Errorf("%s on a local shard: got %d elements and %v", line, len(reply.Array), err)
		}
	}
}

func TestStoppedRequestsTimeOut(t *testing.T) {
	view := oneShard(make([]int, 10)).views[0]
	for _, line := range []string{"FT.SEARCH;i;*", "FT.AGGREGATE;i;*;LOAD;*", "FT.TAGVALS;i;g"} {
		message, _ := must(search.Parse(words(line), index, 1, always)).Next()
		if _, err := search.Answer(message, index, view, func() bool { return false }); fmt.Sprint(err) != search.ErrTimeout.Error() {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

// Random options and damaged messages must yield a reply or an error, never a panic.
func TestRandomInput(t *testing.T) {
	random := rand.New(rand.NewPCG(4, 4))
	c := new(cluster).fill(random.Perm(20), 2, func(key int) int { return key % 2 })
	options := strings.Fields("NOCONTENT WITHSCORES WITHSORTKEYS LIMIT LIMIT;1 RETURN RETURN;3;n SORTBY DESC FILTER;n;0 " +
		"GEOFILTER SLOP INKEYS INKEYS;1 INFIELDS;1 PARAMS DIALECT TIMEOUT FORMAT LANGUAGE SCORER WITHCURSOR COUNT LOAD " +
		"ADDSCORES AS n t v d $ * 0 1 2 -1 9223372036854775807")
	accepted := 0
	for range 20_000 {
		line := []string{"FT.SEARCH;i;", "FT.AGGREGATE;i;"}[random.IntN(2)] + queries[random.IntN(len(queries))]
		for range 1 + random.IntN(3) {
			line += ";" + options[random.IntN(len(options))]
		}
		if _, err := c.run(line, 2); err != nil {
			continue
		}
		accepted++
		r := must(search.Parse(words(line), index, 1, always))
		message, _ := r.Next()
		answer := must(search.Answer(message, index, c.views[0], always))
		message[random.IntN(len(message))] ^= 1 << random.IntN(8)
		answer[random.IntN(len(answer))] ^= 1 << random.IntN(8)
		_, _ = search.Answer(message, index, c.views[0], always)
		if r.Receive([][]byte{answer}) == nil {
			r.Reply(3)
		}
	}
	if accepted < 200 {
		t.Errorf("only %d commands were valid", accepted)
	}
}

func TestNoLimitUndoesACount(t *testing.T) {
	if got := must(oneShard([]int{1, 2}).run("FT.SEARCH;i;*;LIMIT;0;0;LIMIT;0;5", 1)).Array; len(got) != 1 || got[0].Int != 2 {
		t.Errorf("got %v, want only the total", got)
	}
}
