package match_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// index returns a segment whose keys are 0, 1, 2 and so on. A hash is written as name=value=name=value.
func index(definition string, contents ...string) []segment.Live {
	ix := must(schema.Parse(bytes.Fields([]byte("index " + definition))))
	analyzer, b := schema.NewAnalyzer(ix), segment.NewBuilder(ix)
	for i, text := range contents {
		content := schema.Content{Pairs: bytes.Split([]byte(text), []byte("="))}
		if ix.On == schema.JSON {
			content = schema.Content{JSON: []byte(text)}
		}
		b.Add(must(analyzer.Analyze(fmt.Append(nil, i), content)))
	}
	return []segment.Live{{Segment: must(b.Segment())}}
}

func parse(segments []segment.Live, text string) *query.Query {
	options := query.Options{Dialect: 2, Params: map[string][]byte{"origin": floats(0, 0)}}
	return must(query.Parse(text, segments[0].Index(), options))
}

func wantMatches(t *testing.T, segments []segment.Live, keysByQuery map[string]string) {
	t.Helper()
	for text, want := range keysByQuery {
		_, hits := runShards(t, parse(segments, text), match.Options{Scorer: match.DocScore, Limit: 10}, segments)
		if got := strings.Join(keysOf(hits), " "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestPhrases(t *testing.T) {
	wantMatches(t, index("SCHEMA a TEXT b TEXT",
		"a=red fox", "a=fox red", "a=red old fox", "a=red the fox", "a=fox old old red=b=red fox",
	), map[string]string{
		`"red fox"`:                             "0 3 4",
		`@a:"red fox"`:                          "0 3",
		`"old old"`:                             "4",
		`-"red fox"`:                            "1 2",
		`@a:(red fox)=>{$slop: 0}`:              "0 1 3",
		`(red fo*)=>{$slop: 1; $inorder: true}`: "0 2 3 4",
		`(fox red)=>{$inorder: true}`:           "1 4",
	})
	wantMatches(t, index("ON JSON SCHEMA $.a[*] AS a TEXT", `{"a":["red","fox"]}`, `{"a":["old","red fox"]}`),
		map[string]string{`"red fox"`: "1", "red fox": "0 1"})
}

func TestStemsAndExpansions(t *testing.T) {
	wantMatches(t, index("SCHEMA a TEXT b TEXT NOSTEM",
		"a=study", "a=studies", "a=studying", "b=studies", "a=student", "a=walk", "a=walked",
	), map[string]string{
		"studied": "0 1 2", "studies": "0 1 2 3", "@b:study": "", "walking": "5 6", "walk": "5 6",
		"studi*": "1 3", "*udi": "", "*ies": "1 3", "*udy*": "0 2", "w'st?d*t'": "4",
		"%studi%": "0", "%%studi%%": "0 1 3", "%%%studi%%%": "0 1 2 3 4",
	})
}

func TestGeo(t *testing.T) {
	// One degree of the equator is 111.2 km.
	wantMatches(t, index("SCHEMA p GEO", "p=0,0", "p=1,0", "p=179.9,0", "p=-179.9,0", "p=180,0", "p=-170,85"),
		map[string]string{
			"@p:[0 0 111 km]": "0", "@p:[0 0 112 km]": "0 1", "@p:[1 0 1 m]": "1",
			"@p:[180 0 12 km]": "2 3 4", "@p:[-179.9 0 12 km]": "3 4",
			"@p:[10 85 1100 km]": "", "@p:[10 85 1120 km]": "5", "@p:[0 0 30000 km]": "0 1 2 3 4 5",
		})
}

func TestVectorsOfOneDocumentCountOnce(t *testing.T) {
	segments := index("ON JSON SCHEMA $.t AS t TAG $.v[*] AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
		`{"t":"x","v":[[3,0]]}`, `{"v":[[1,1],[1,0],[0,1]]}`, `{"t":"x"}`, `{"t":"x","v":[[9,9],[0,2]]}`)
	const within4 = "(@v:[VECTOR_RANGE 4 $origin]=>{$YIELD_DISTANCE_AS: d})"
	for text, want := range map[string]string{
		within4:                              "1[1] 3[4] ",
		within4 + " @t:{x}":                  "3[4] ",
		within4 + " | @t:{x}":                "1[1] 3[4] 0[NaN] 2[NaN] ",
		"(" + within4 + " @t:{x}) | -@t:{x}": "3[4] 1[NaN] ",
		"-(" + within4 + " @t:{x})":          "0[NaN] 1[NaN] 2[NaN] ",
		"*=>[KNN 2 @v $origin AS d]":         "1[1] 3[4] ",
		"@t:{x}=>[KNN 9 @v $origin AS d]":    "3[4] 0[9] ",
	} {
		_, hits := runShards(t, parse(segments, text), match.Options{SortBy: &match.SortBy{Distance: "d"}, Limit: 9},
			segments)
		got := ""
		for _, hit := range hits {
			got += fmt.Sprintf("%s%v ", hit.Key, hit.Distances)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestKNNAcrossGraphMergeAndDeletions(t *testing.T) {
	contents := make([]string, 2000)
	for i := range contents {
		contents[i] = fmt.Sprintf(`{"n":%d,"v":[%d,%d]}`, i, i/40, i%40)
	}
	segments := index("ON JSON SCHEMA $.n AS n NUMERIC $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
		contents...)
	segments[0].Deleted = roaring.BitmapOf(0)
	var data bytes.Buffer
	moved := must(segment.Merge(&data, segments, segment.MergeOptions{Graphs: true}, always))
	merged := must(segment.Open(segments[0].Index(), data.Bytes()))
	if !merged.Vectors(1).Column.HasGraph() {
		t.Fatal("the merged segment has no graph")
	}
	wantMatches(t, []segment.Live{{Segment: merged, Deleted: roaring.BitmapOf(moved[0][40])}}, map[string]string{
		"*=>[KNN 3 @v $origin]":                  "1 41 2",
		"@n:[80 +inf]=>[KNN 2 @v $origin]":       "80 81",
		"@n:[39 42] @v:[VECTOR_RANGE 4 $origin]": "41",
	})
}

func TestScores(t *testing.T) {
	// Document 0 has the length 6 and the score 0.5; the average length is 3. Its word "red" has the frequency 3 and
	// is in one of three documents. Its word "fox" has the frequency 1, is in two, and is two positions from "red".
	segments := index("SCORE_FIELD s SCHEMA a TEXT WEIGHT 2 b TEXT t TAG n NUMERIC "+
		"v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
		"a=red=b=red old fox den=s=0.5=t=x=n=1=v="+string(floats(0, 0)), "b=fox cub", "b=owl")
	const damping = 1.2 * (0.25 + 0.75*6/3)
	const once = 2.2 / (1 + damping)
	rare, common := math.Log(1+2.5/1.5), math.Log(1+1.5/2.5)
	red, fox := rare*3*2.2/(3+damping), common*once
	for _, c := range []struct {
		scorer, query string
		want          float64
	}{
		{"BM25STD", "red", 0.5 * red},
		{"BM25STD", "re*", 0.5 * red},
		{"BM25STD", "red red", red},
		{"BM25STD", "red | fox", 0.5 * (red + fox)},
		{"BM25STD", "red ~fox ~owl -cub @n:[1 1]", 0.5 * (red + fox)},
		{"BM25STD", "red (fox=>{$weight: 4})", 0.5 * (red + 4*fox)},
		{"BM25STD", "@t:{x}", 0.5 * rare * once},
		{"BM25STD", "*", 0.5 * once},
		{"BM25", "red fox", 0.5 * (2*3/(3+2.4) + 1/(1+2.4)) / 2},
		{"TFIDF", "red", 0.5 * 2 * 3 / 3},
		{"TFIDF", "red fox", 0.5 * (2*3 + 1) / 3 / 2},
		{"TFIDF.DOCNORM", "red fox", 0.5 * (2*3 + 1) / 6 / 2},
		{"DISMAX", "red fox", 4},
		{"DISMAX", "red | fox", 3},
		{"DOCSCORE", "red", 0.5},
		{"DOCSCORE", "*=>[KNN 1 @v $origin]", 0.5},
		{"BM25STD", "*=>[KNN 1 @v $origin]", 0},
		{"BM25STD", "red=>[KNN 1 @v $origin]", 0.5 * red},
	} {
		o := match.Options{Scorer: must(match.ParseScorer(c.scorer)), WithScores: true, Limit: 1, InKeys: [][]byte{{'0'}}}
		_, hits := runShards(t, parse(segments, c.query), o, segments)
		if len(hits) != 1 || !(math.Abs(hits[0].Score-c.want) < 1e-6) {
			t.Errorf("%s of %s: got %v, want the score %v", c.scorer, c.query, hits, c.want)
		}
	}
	if _, err := match.ParseScorer("HAMMING"); err == nil || !strings.Contains(err.Error(), "HAMMING") {
		t.Errorf("got %v, want an error that names the scorer", err)
	}
}

func TestExpansionLimitIsAnError(t *testing.T) {
	words := []byte("a=wwx")
	for i := range match.MaxExpansions {
		words = fmt.Append(words, " www", i)
	}
	segments := index("SCHEMA a TEXT NOSTEM", string(words))
	wantMatches(t, segments, map[string]string{"www*": "0"})
	_, _, err := match.Run(segments, parse(segments, "ww*"), match.Options{}, always)
	if refusal, ok := errors.AsType[*katakv.Error](err); !ok || refusal.Code != katakv.CodeTooLarge {
		t.Errorf("got %v, want CodeTooLarge", err)
	}
}

// users returns an index with ten documents for each user.
func users(documents int) []segment.Live {
	contents := make([]string, documents)
	for i := range contents {
		contents[i] = fmt.Sprintf("user=u%d=kind=note=time=%d=place=1,1=body=word", i%(documents/10), i)
	}
	return index("SCHEMA user TAG kind TAG time NUMERIC place GEO body TEXT", contents...)
}

var broadClauses = []string{"", "@kind:{note}", "@time:[0 +inf]", "@place:[0 0 500 km]", "word", "-@kind:{task}"}

func TestSelectiveTagDoesNotScan(t *testing.T) {
	segments := users(30_000)
	polls := func(text string, want int) (count int) {
		total, _, err := match.Run(segments, parse(segments, text), match.Options{Limit: 10}, func() bool {
			count++
			return true
		})
		if total != want || err != nil {
			t.Errorf("%s: got %d, %v, want %d", text, total, err, want)
		}
		return count
	}
	scan := polls("@kind:{note}", 30_000)
	for _, broad := range broadClauses {
		if got := polls(broad+" @user:{u7}", 10); got > scan/4 {
			t.Errorf("with %s: got %d polls, while a scan has %d", broad, got, scan)
		}
	}
}

func TestTagValuesOmitDeletedDocuments(t *testing.T) {
	segments := slices.Concat(index("SCHEMA t TAG", "t=c,d", "t=b,c"), index("SCHEMA t TAG", "t=a,b"))
	segments[0].Deleted = roaring.BitmapOf(0)
	if got := must(match.TagValues(segments, 0, always)); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("got %v, want a, b and c", got)
	}
}

func FuzzDecodeStatistics(f *testing.F) {
	segments := index("SCHEMA a TEXT t TAG", "a=red fox=t=x")
	valid := must(match.Gather(segments, parse(segments, "red fox @t:{x}"), always)).Append(nil)
	for size := range len(valid) + 1 {
		f.Add(valid[:size])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if decoded, err := match.DecodeStatistics(data); err == nil {
			want := decoded.Append(nil)
			if got := must(match.DecodeStatistics(want)).Append(nil); !bytes.Equal(got, want) {
				t.Errorf("got %x, want %x", got, want)
			}
		}
	})
}

func BenchmarkSelectiveTag(b *testing.B) {
	for _, documents := range []int{20_000, 200_000} {
		segments := users(documents)
		for _, broad := range broadClauses {
			q := parse(segments, broad+" @user:{u7}")
			b.Run(fmt.Sprint(documents, "/", broad), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if total, _, err := match.Run(segments, q, match.Options{Limit: 10}, always); total != 10 {
						b.Fatal(total, err)
					}
				}
			})
		}
	}
}

func BenchmarkRanking(b *testing.B) {
	segments := users(20_000)
	for name, text := range map[string]string{"word": "word", "wide union": "@user:{u1*}"} {
		for _, limit := range []int{10, 1000} {
			q, options := parse(segments, text), match.Options{Limit: limit, SortBy: &match.SortBy{Field: 2, Descending: true}}
			b.Run(fmt.Sprint(name, "/", limit), func(b *testing.B) {
				for b.Loop() {
					if _, hits, err := match.Run(segments, q, options, always); len(hits) != limit {
						b.Fatal(len(hits), err)
					}
				}
			})
		}
	}
}
