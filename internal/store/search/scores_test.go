package search_test

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/search"
)

func TestHybridTagsOnlyFilter(t *testing.T) {
	c := new(cluster).fill([]int{1, 12, 23, 34, 2}, 2, func(i int) int { return i % 2 }) // g2 is rare
	for _, scorer := range []string{"BM25STD", "BM25STD.NORM", "BM25", "TFIDF", "DISMAX"} {
		rows := func(text string) []string {
			args := words("FT.HYBRID;i;DIALECT;2;SEARCH;" + text + ";SCORER;" + scorer +
				";YIELD_SCORE_AS;s;VSIM;@v;$p" + zeroVector)
			_, rows := hybridRows(must(c.run(string(bytes.Join(search.WithPlanOption(args), []byte(";"))), 2)))
			return rows
		}
		want := rows("word @g:{g1|g2}=>{$weight:0}")
		for _, text := range []string{"word @g:{g1|g2}", "word @g:{g*}", "word ~@g:{g2}", "word @g:{g1|g2}=>{$weight:9}"} {
			if got := rows(text); !slices.Equal(got, want) {
				t.Errorf("%s by %s: got %q, want %q", text, scorer, got, want)
			}
		}
	}
}

func TestScaledScorers(t *testing.T) {
	c := new(cluster).fill(rand.New(rand.NewPCG(1, 2)).Perm(60), 3, func(i int) int { return i % 3 })
	for _, text := range []string{"word|w3", "(word|w6)=>[KNN 4 @v $p]", "@n:[0 9]"} {
		scores := func(command, options string, shards int) (all []float64) {
			for _, r := range must(c.run(command+";i;"+text+";DIALECT;2;"+options+zeroVector, shards)).Array[1:] {
				for i := range r.Array {
					if string(r.Array[i].Bulk) == "__score" {
						r.Bulk = r.Array[i+1].Bulk
					}
				}
				if score, err := strconv.ParseFloat(string(r.Bulk), 64); err == nil {
					all = append(all, score)
				}
			}
			return all
		}
		best := max(slices.Max(scores("FT.SEARCH", "WITHSCORES", 3)), 1e-9)
		for _, tc := range [][2]string{
			{"FT.SEARCH", "WITHSCORES"},
			{"FT.SEARCH", "WITHSCORES;LIMIT;3;2"},
			{"FT.SEARCH", "WITHSCORES;SORTBY;n;LIMIT;0;2"},
			{"FT.AGGREGATE", "ADDSCORES;FILTER;@n<3"},
		} {
			plain := scores(tc[0], tc[1], 3)
			for scorer, scale := range map[string]func(float64) float64{
				"BM25STD.NORM": func(score float64) float64 { return score / best },
				"bm25std.tanh": func(score float64) float64 { return math.Tanh(score / 4) },
			} {
				for _, expectedShards := range []int{1, 3} {
					got := scores(tc[0], tc[1]+";SCORER;"+scorer, expectedShards)
					scaled := func(got, plain float64) bool { return math.Abs(got-scale(plain)) < 1e-9 }
					if len(got) == 0 || !slices.EqualFunc(got, plain, scaled) {
						t.Errorf("%s %s by %s: got %v from %v, with a best score of %v", tc, text, scorer, got, plain, best)
					}
				}
			}
		}
	}
}
