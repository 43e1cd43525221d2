package search_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// zeroVector makes the distance of a document the square of its number modulo 97.
const zeroVector = ";PARAMS;2;p;\x00\x00\x00\x00"

// hybridCase is an FT.HYBRID for the hashes of a cluster.
type hybridCase struct {
	text, scorer string
	k, radius    int // k is zero for RANGE
	least        int // the FILTER of VSIM
	window       int
	linear       bool
}

func (c hybridCase) String() string {
	method, combine := fmt.Sprint("KNN;2;K;", c.k), "RRF;4;CONSTANT;7"
	if c.k == 0 {
		method = fmt.Sprint("RANGE;2;RADIUS;", c.radius)
	}
	if c.linear {
		combine = "LINEAR;6;ALPHA;0.25;BETA;2"
	}
	return fmt.Sprintf("FT.HYBRID;i;SEARCH;%s;SCORER;%s;VSIM;@v;$p;%s;FILTER;@n:[%d +inf];COMBINE;%s;WINDOW;%d%s",
		c.text, c.scorer, method, c.least, combine, c.window, zeroVector)
}

// model returns the combined scores by key. Text scores are those of FT.SEARCH on a single shard.
func (c hybridCase) model(numbers []int, single *cluster) map[string]float64 {
	scores := map[string]float64{}
	add := func(key string, rank int, weighted float64) {
		if !c.linear {
			weighted = 1 / float64(7+rank)
		}
		scores[key] += weighted
	}
	text := strings.ReplaceAll(c.text, "}", "}=>{$weight:0}") // in FT.HYBRID, tags have no score
	line := fmt.Sprintf("FT.SEARCH;i;%s;SCORER;%s;WITHSCORES;NOCONTENT;DIALECT;2;LIMIT;0;%d", text, c.scorer, c.window)
	for i, hits := 0, must(single.run(line, 1)).Array[1:]; i < len(hits); i += 2 {
		add(string(hits[i].Bulk), i/2+1, 0.25*must(strconv.ParseFloat(string(hits[i+1].Bulk), 64)))
	}
	distances := map[string]int{}
	for i, n := range numbers {
		if distance := (n % 97) * (n % 97); n >= c.least && (c.k > 0 || distance <= c.radius) {
			distances[fmt.Sprint("k", i)] = distance
		}
	}
	nearest := slices.SortedFunc(maps.Keys(distances), func(a, b string) int {
		return cmp.Or(distances[a]-distances[b], strings.Compare(a, b))
	})
	for i, key := range nearest[:min(len(nearest), c.window, cmp.Or(c.k, c.window))] {
		add(key, i+1, 2/float64(1+distances[key]))
	}
	return scores
}

// hybridRows returns the total and the rows of a reply, each as its names and values.
func hybridRows(reply command.Reply) (total int, rows []string) {
	for _, row := range reply.Array[3].Array {
		var parts []string
		for _, part := range row.Array {
			parts = append(parts, string(part.Bulk))
		}
		rows = append(rows, strings.Join(parts, " "))
	}
	return int(reply.Array[1].Int), rows
}

func TestHybridMatchesModel(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	numbers := random.Perm(400)
	single := oneShard(numbers)
	clusters := []*cluster{
		single,
		new(cluster).fill(numbers, 9, func(int) int { return random.IntN(9) }),
		// One shard has the nearest vectors, and another has the best texts.
		new(cluster).fill(numbers, 6, func(i int) int { return min(numbers[i]%97/10, 1) * (1 + numbers[i]%5) }),
	}
	for range 150 {
		c := hybridCase{
			text:   []string{"*", "word", "word|w3", "@g:{g4}", "w1 -@n:[0 200]", "absent"}[random.IntN(6)],
			scorer: []string{"BM25STD", "TFIDF", "DISMAX"}[random.IntN(3)],
			k:      max(0, random.IntN(90)-30), radius: random.IntN(500), least: random.IntN(420),
			window: 1 + random.IntN(80), linear: random.IntN(2) == 0,
		}
		scores := c.model(numbers, single)
		var want []string
		for _, key := range slices.SortedFunc(maps.Keys(scores), func(a, b string) int {
			return cmp.Or(cmp.Compare(scores[b], scores[a]), strings.Compare(a, b))
		}) {
			want = append(want, fmt.Sprintf("__key %s __score %.12g n %d", key, scores[key], numbers[must(strconv.Atoi(key[1:]))]))
		}
		for _, shards := range clusters {
			// An expected count of one means that the shard has split since.
			expected := []int{1, len(shards.views)}[random.IntN(2)]
			total, got := hybridRows(must(shards.run(c.String()+";LOAD;3;@__key;@__score;@n;LIMIT;0;999", expected)))
			if total != len(want) || !slices.Equal(got, want) {
				t.Fatalf("%q on %d shards:\n got %d %q\nwant %q", c, len(shards.views), total, got, want)
			}
		}
	}
}

func TestHybridStepsAndSyntax(t *testing.T) {
	// By DISMAX, "word" ranks k4 k3 k2 k1. The vectors rank k0 k1 k2 k3 k4.
	const both = "SEARCH word SCORER DISMAX VSIM @v $p "
	const rrf = both + "KNN 2 K 2 COMBINE RRF 2 CONSTANT 0 "
	numbers := []int{0, 1, 2, 3, 4}
	for _, tc := range [][2]string{
		{both + "LIMIT 0 1", "5: __key k4 __score 0.0317780580076"}, // 1/61 + 1/65
		{rrf + "LIMIT 1 2", "5: __key k4 __score 1, __key k1 __score 0.75"},
		{rrf + "LIMIT 0 0", "5: "},
		{rrf + "LIMIT 0 0 SORTBY 1 n MAX 1", "5: "},
		{rrf + "YIELD_SCORE_AS c LIMIT 0 1", "5: __key k0 c 1"},
		{rrf + "LOAD 6 @__key AS id @__score AS s LIMIT 0 1", "5: id k0 s 1"},
		{rrf + "LOAD 1 @g APPLY @__score*4 AS x SORTBY 2 x ASC LIMIT 0 2", "5: g g2 x 1.33333333333, g g3 x 2"},
		{rrf + "SORTBY 3 @g desc n MAX 1", "5: __key k4 __score 1 g g4 n 4"},
		{rrf + "SORTBY 3.0 @g desc n MAX 1", "5: __key k4 __score 1 g g4 n 4"},
		{rrf + "FILTER @__score<0.6 LOAD 1 n", "2: n 3, n 2"},
		{rrf + "APPLY @__score>0.9 AS top GROUPBY 1 @top REDUCE SUM 1 @n AS sum LOAD 1 n SORTBY 1 @top", "2: top 0 sum 6, top 1 sum 4"},
		{rrf + "LOAD * LIMIT 0 1", "5: n 0 t w0 g g0 v \x00\x00\x00\x00 padding "},
		{
			"2 search word scorer dismax yield_score_as ts vsim @v $p knn 4 k 2 ef_runtime 9 shard_k_ratio 0.5 " +
				"yield_score_as vs combine linear 4 window 4 yield_score_as c timeout 0 nosort",
			"5: __key k4 ts 4 c 1.2, __key k3 ts 3 c 0.9, __key k0 vs 1 c 0.7, __key k1 ts 1 vs 0.5 c 0.65, __key k2 ts 2 c 0.6",
		},
		{both + "COMBINE RRF 2 WINDOW 1 LOAD 1 n", "2: n 0, n 4"},
		{"SEARCH none VSIM @v $p RANGE 6 RADIUS 4 EPSILON 1 YIELD_SCORE_AS s LOAD 1 n", "3: s 1 n 0, s 0.5 n 1, s 0.2 n 2"},
		{"SEARCH none VSIM @v $p FILTER 5 @g:{g3} POLICY BATCHES BATCH_SIZE 9 COMBINE RRF LOAD 1 n", "1: n 3"},
		{"SEARCH none VSIM @v $p FILTER word POLICY ADHOC FILTER @n>3 LOAD 1 n", "1: n 4"},
		{"SEARCH none VSIM @v \x00\x00\x80\x40 KNN 2 K 1 LOAD 1 n", "1: n 4"},
		{"SEARCH none VSIM @v \x00\x00\x80\x40 KNN 2.0 K 1 LOAD 1 n", "1: n 4"},
		{"SEARCH none VSIM @v \x00\x00\x80\x40 FILTER 1e3", "0: "},
		{"SEARCH w2 SCORER BM25STD.NORM VSIM @v $p FILTER none COMBINE LINEAR 0", "1: __key k2 __score 0.3"},
		{"SEARCH w2 SCORER BM25STD.TANH YIELD_SCORE_AS s VSIM @v $p FILTER none LOAD 1 n", "1: s 0.333333333333 n 2"},

		{"VSIM @v $p", "SEARCH argument is required"},
		{"3 " + both, "only two subqueries"},
		{"SEARCH word LIMIT 0 1", "Unknown argument `LIMIT` in SEARCH"},
		{"SEARCH word SCORER HAMMING VSIM @v $p", `scorer "HAMMING" is not supported`},
		{"SEARCH word VSIM v $p", "must begin with @"},
		{"SEARCH word VSIM @n $p", "`n` is not one"},
		{"SEARCH word VSIM @v $q", "No such parameter `q`"},
		{"SEARCH word VSIM @v abc", "blob size (3)"},
		{both + "KNN 2 K 0", "Bad arguments for K"},
		{both + "KNN 1 K 3", "Bad arguments for K: an argument is missing"},
		{both + "KNN 2 RADIUS 1", "Unknown argument `RADIUS` in KNN"},
		{both + "RANGE 2 EPSILON 1", "RADIUS is required"},
		{both + "RANGE 2 RADIUS -1", "must not be negative"},
		{both + "FILTER 2 word NOSORT", "the count must cover"},
		{both + "FILTER @absent:word", "Unknown field"},
		{both + "COMBINE FUNCTION 0", "`FUNCTION` is not supported"},
		{both + "COMBINE LINEAR 2 ALPHA 1", "both ALPHA and BETA"},
		{both + "COMBINE LINEAR 4 ALPHA inf BETA 1", "expected a finite number"},
		{both + "COMBINE RRF 2 ALPHA 1", "Unknown argument `ALPHA` in RRF"},
		{both + "COMBINE RRF 0 COMBINE RRF 0", "give it once"},
		{both + "YIELD_SCORE_AS n", "`n` already exists in schema"},
		{both + "YIELD_SCORE_AS s COMBINE RRF 2 YIELD_SCORE_AS s", "`s` specified more than once"},
		{both + "SORTBY 1 n NOSORT", "NOSORT is not allowed with SORTBY"},
		{both + "SORTBY 1 absent", "`absent` not loaded"},
		{both + "WITHCURSOR", "WITHCURSOR in FT.HYBRID is not supported"},
		{both + "EXPLAINSCORE", "EXPLAINSCORE is not supported"},
		{both + "VERBATIM", "Unknown argument `VERBATIM`"},
	} {
		for _, shards := range []int{1, 3} {
			c := new(cluster).fill(numbers, shards, func(i int) int { return i % shards })
			reply, err := c.run("FT.HYBRID;i;"+strings.Join(strings.Fields(tc[0]), ";")+zeroVector, shards)
			if err != nil {
				if !strings.Contains(err.Error(), tc[1]) {
					t.Errorf("%q: got %v, want %q", tc[0], err, tc[1])
				}
			} else if total, rows := hybridRows(reply); fmt.Sprint(total, ": ", strings.Join(rows, ", ")) != tc[1] {
				t.Errorf("%q: got %d: %q, want %q", tc[0], total, rows, tc[1])
			}
		}
	}
	_, err := oneShard(numbers).run("FT.HYBRID;i;SEARCH;*=>[KNN 1 @v $p];VSIM;@v;$p"+zeroVector, 1)
	if !strings.Contains(fmt.Sprint(err), "KNN or a named distance in the SEARCH query") {
		t.Errorf("KNN in SEARCH: got %v", err)
	}
}

func TestHybridDefaultsAndWork(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	c := new(cluster).fill(random.Perm(2000), 12, func(int) int { return random.IntN(12) })
	for _, tc := range []struct {
		options                string
		rows, rounds, maxLoads int
	}{
		{"", 10, 2, 0}, // the first round collects statistics
		{";APPLY;upper(@__key);AS;k;NOSORT", 30, 2, 0},
		{";LOAD;*", 10, 2, 12 * 30 / 2},
	} {
		// The subqueries have no match in common.
		total, rows := hybridRows(must(c.run("FT.HYBRID;i;SEARCH;word;VSIM;@v;$p;FILTER;-word"+tc.options+zeroVector, 12)))
		if total != 30 || len(rows) != tc.rows || c.rounds != tc.rounds || c.loads > tc.maxLoads {
			t.Errorf("%+v: got %d rows of %d, in %d rounds with %d loads", tc, len(rows), total, c.rounds, c.loads)
		}
	}
}

// Both subqueries must come from the last round, even if one of them was complete earlier.
func TestHybridWhileDocumentsChange(t *testing.T) {
	random, repeated := rand.New(rand.NewPCG(5, 6)), 0
	for range 30 {
		var numbers []int
		c := new(cluster)
		c.afterRound = func() {
			numbers = random.Perm(300)
			c.fill(numbers, 8, func(i int) int { return min(numbers[i]%97/10, 1) * random.IntN(8) })
		}
		c.afterRound()
		query := hybridCase{text: "word", scorer: "DISMAX", k: 30, window: 30}
		_, rows := hybridRows(must(c.run(query.String()+";LOAD;3;__key;__score;n;NOSORT", 8)))
		var want []string
		for key, score := range query.model(numbers, oneShard(numbers)) {
			want = append(want, fmt.Sprintf("__key %s __score %.12g n %d", key, score, numbers[must(strconv.Atoi(key[1:]))]))
		}
		slices.Sort(rows)
		if slices.Sort(want); !slices.Equal(rows, want) {
			t.Fatalf("after %d rounds:\n got %q\nwant %q", c.rounds, rows, want)
		}
		repeated += min(c.rounds-1, 1)
	}
	if repeated == 0 {
		t.Error("no query has needed a second round")
	}
}

func TestHybridMemoryLimit(t *testing.T) {
	for _, shards := range []int{1, 4} {
		c := new(cluster).fill(make([]int, 3000), shards, func(i int) int { return i % shards })
		c.padding = make([]byte, 20<<10)
		for options, fits := range map[string]bool{
			"WINDOW;20;LOAD;*": true, "WINDOW;2000": true, "WINDOW;40;LOAD;*": false, "WINDOW;999999": false,
		} {
			line := "FT.HYBRID;i;SEARCH;*;VSIM;@v;$p;COMBINE;RRF;2;" + options + zeroVector
			err := c.execute(must(search.ParseWithin(search.Memory{Bytes: 1 << 20}, words(line), index, shards, always)))
			if fits && err != nil || !fits && !strings.Contains(fmt.Sprint(err), "lower WINDOW") {
				t.Errorf("%s on %d shards: got %v", options, shards, err)
			}
		}
	}
}

func TestHybridVectorScores(t *testing.T) {
	// The query is (2, 0), and the documents are (1, 0), (0, 1) and (-1, 0).
	for metric, want := range map[string]string{
		"L2": "s 0.5|s 0.166666666667|s 0.1", "COSINE": "s 1|s 0.5|s 0", "IP": "s 1.5|s 0.5|s -0.5",
	} {
		ix := must(schema.Parse(words("i;SCHEMA;v;VECTOR;HNSW;6;TYPE;INT8;DIM;2;DISTANCE_METRIC;" + metric)))
		b, analyzer := segment.NewBuilder(ix), schema.NewAnalyzer(ix)
		for _, v := range []string{"\x01\x00", "\x00\x01", "\xff\x00"} {
			b.Add(must(analyzer.Analyze([]byte(v), schema.Content{Pairs: words("v;" + v)})))
		}
		view := search.View{Segments: []segment.Live{{Segment: must(b.Segment())}}}
		line := "FT.HYBRID;i;SEARCH;none;VSIM;@v;\x02\x00;YIELD_SCORE_AS;s;COMBINE;LINEAR;LOAD;1;s"
		r := must(search.Parse(words(line), ix, 1, always))
		message, _ := r.Next()
		if err := r.Receive([][]byte{must(search.Answer(message, ix, view, always))}); err != nil {
			t.Fatal(err)
		}
		if _, rows := hybridRows(r.Reply(3)); strings.Join(rows, "|") != want {
			t.Errorf("%s: got %q, want %q", metric, rows, want)
		}
	}
}

func TestHybridIgnoresAddedFields(t *testing.T) {
	ix := must(index.Alter(words("SCHEMA;ADD;body;TEXT")))
	for options, want := range map[string]bool{"FILTER;@t:word": true, "FILTER;word": false, "SORTBY;1;body": false} {
		args := words("FT.HYBRID;i;SEARCH;@t:word;VSIM;@v;$p;" + options + zeroVector)
		if got := search.IgnoresAddedFields(args, index, ix); got != want {
			t.Errorf("%s: got %v", options, got)
		}
	}
}

// Random edits of a command must yield a reply or an error, never a panic.
func TestHybridRandomInput(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	c := new(cluster).fill(random.Perm(40), 2, func(i int) int { return i % 2 })
	valid := words("SEARCH;word;YIELD_SCORE_AS;a;VSIM;@v;$p;KNN;2;K;3;FILTER;1;w1;COMBINE;RRF;2;WINDOW;5;LOAD;1;@n;" +
		"SORTBY;2;n;DESC;GROUPBY;1;@g;REDUCE;COUNT;0;LIMIT;0;9" + zeroVector)
	spare := append(words(";-1;*;RANGE;RADIUS;LINEAR;NOSORT;__score;__key;9223372036854775807"), valid...)
	replies := 0
	for range 20_000 {
		args := slices.Clone(valid)
		for range 1 + random.IntN(3) {
			at := random.IntN(len(args))
			args = slices.Replace(args, at, min(at+random.IntN(3), len(args)), spare[random.IntN(len(spare))])
		}
		args = args[:min(len(args), 1+random.IntN(4*len(args)))]
		if _, err := c.run("FT.HYBRID;i;"+string(bytes.Join(args, []byte(";"))), 2); err == nil {
			replies++
		}
	}
	if replies == 0 {
		t.Error("no command was valid")
	}
}
