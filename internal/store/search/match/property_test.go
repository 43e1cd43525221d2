package match_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/search/vector"
)

const (
	titleField = iota
	tagField
	bodyField
	numberField
	pointField
	vectorField
)

var randomIndex = &schema.Index{Fields: []schema.Field{
	{Name: "title", Type: schema.Text, Weight: 3, IndexMissing: true},
	{Name: "tag", Type: schema.Tag, IndexMissing: true},
	{Name: "body", Type: schema.Text, Weight: 1},
	{Name: "number", Type: schema.Numeric},
	{Name: "point", Type: schema.Geo},
	{Name: "vector", Type: schema.Vector, Vector: vector.Spec{Dim: 2}},
}}

func always() bool { return true }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type generator struct{ *rand.Rand }

func pick[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g generator) word() (word string) {
	for range pick(g, 0, 1, 1, 1, 1, 2, 2, 3, 6) {
		word += pick(g, "a", "b", "é", "è")
	}
	return word
}

func (g generator) number() float64 {
	return pick(g, float64(g.IntN(9)-4), g.NormFloat64(), pick(g, math.Inf(1), math.Inf(-1), math.Copysign(0, -1)))
}

func (g generator) point() schema.Point {
	coordinate := func(limit float64) float64 { return limit * min(max(2.1*g.Float64()-1.05, -1), 1) }
	return schema.Point{Longitude: coordinate(geo.MaxLongitude), Latitude: coordinate(geo.MaxLatitude)}
}

func (g generator) circle() query.Node {
	return &query.Circle{Field: pointField, Center: g.point(), Meters: 1e5 * math.Pow(300, g.Float64())}
}

func (g generator) vector() []byte { return floats(float32(g.IntN(8)), float32(g.IntN(8))) }

func (g generator) document(key int) *schema.Document {
	d := &schema.Document{Key: fmt.Append(nil, key), Score: 1, Values: make([]schema.Value, len(randomIndex.Fields))}
	position := uint32(0)
	for field := range d.Values {
		v := &d.Values[field]
		for range pick(g, 0, 1, 1, 2, 6) {
			word := g.word()
			v.Present, v.SortKey = true, schema.SortKey{Valid: true, Text: []byte(word)}
			switch field {
			case titleField, bodyField:
				position += pick[uint32](g, 1, 1, 1, 1, 100)
				d.Length += randomIndex.Fields[field].Frequency()
				v.Tokens = append(v.Tokens, text.Token{Term: word, Position: position})
				if len(word) > 2 {
					v.Tokens = append(v.Tokens, text.Token{Term: text.StemMarker + "a", Position: position})
				}
			case tagField:
				v.Tags = slices.Compact(slices.Sorted(slices.Values(append(v.Tags, word))))
			case numberField:
				v.Numbers = append(v.Numbers, g.number())
				v.SortKey = schema.SortKey{Valid: true, Number: v.Numbers[0]}
			case pointField:
				v.Points = append(v.Points, g.point())
			case vectorField:
				v.Vectors, v.SortKey = append(v.Vectors, g.vector()), schema.SortKey{}
			}
		}
	}
	return d
}

func (g generator) node(q *query.Query, depth int) query.Node {
	if depth > 0 {
		child := func() query.Node { return g.node(q, g.IntN(depth)) }
		children := func(count int) (nodes []query.Node) {
			for range count {
				nodes = append(nodes, child())
			}
			return nodes
		}
		switch g.IntN(9) {
		case 0, 1:
			return &query.And{Children: children(pick(g, 2, 3))}
		case 2, 3:
			return &query.Or{Children: children(pick(g, 2, 3, 12))}
		case 4:
			return &query.Not{Child: child()}
		case 5:
			return &query.Optional{Child: child()}
		case 6:
			return &query.Boost{Child: child(), Weight: pick(g, 0, 0.3, 7)}
		}
		return &query.Phrase{Children: children(pick(g, 2, 3)), Slop: g.IntN(3), InOrder: pick(g, true, false)}
	}
	fields := pick(g, []int{titleField}, []int{bodyField}, []int{titleField, bodyField})
	switch g.IntN(12) {
	case 0:
		return pick[query.Node](g, &query.All{}, &query.None{}, &query.Missing{Field: g.IntN(2)})
	case 1, 2:
		glob := query.Glob(pick(g, "", "*", "?", "a*") + g.word() + pick(g, "", "*", "?"))
		return &query.Pattern{Fields: pick(g, fields, fields, []int{tagField}), Glob: glob}
	case 3:
		return &query.Fuzzy{Fields: fields, Term: g.word() + g.word(), Distance: 1 + g.IntN(3)}
	case 4:
		return &query.Tags{Field: tagField, Tags: pick(g, []string{g.word()}, []string{"a", "b" + g.word()})}
	case 5:
		return &query.Range{Field: numberField, Min: g.number(), Max: g.number()}
	case 6:
		return g.circle()
	case 7:
		name := fmt.Sprint("distance", len(q.Distances))
		q.Distances = append(q.Distances, name)
		return &query.VectorRange{Field: vectorField, Vector: g.vector(), Radius: float64(g.IntN(12)), As: name}
	}
	return &query.Term{Fields: fields, Term: pick(g, g.word(), g.word(), text.StemMarker+"a")}
}

func (g generator) request() (*query.Query, match.Options) {
	q := &query.Query{Root: &query.All{}}
	o := match.Options{Scorer: match.Scorer(g.IntN(6)), WithScores: g.IntN(2) == 0, Limit: pick(g, 0, 1, 10, 1000)}
	if g.IntN(15) > 0 {
		q.Root = g.node(q, g.IntN(4))
	}
	if g.IntN(4) == 0 {
		q.KNN = &query.KNN{Field: vectorField, K: pick(g, 0, 1, 7, math.MaxInt), Vector: g.vector(), As: "knn"}
		q.Distances = append(q.Distances, "knn")
	}
	if g.IntN(3) == 0 {
		o.SortBy = &match.SortBy{Field: g.IntN(vectorField), Descending: pick(g, true, false)}
	}
	for range pick(g, 0, 0, 0, 0, 3, 100) {
		o.InKeys = append(o.InKeys, fmt.Append(nil, g.IntN(400)))
	}
	return q, o
}

// scatter stores documents in several segments among deleted documents and failures, and merges some segments.
func (g generator) scatter(docs []*schema.Document) (segments []segment.Live) {
	for len(docs) > 0 {
		b, deleted, size := segment.NewBuilder(randomIndex), roaring.New(), min(len(docs), pick(g, 0, 1, 5, 60, 200))
		for i, d := range docs[:size] {
			switch b.Add(d); g.IntN(10) {
			case 0, 1:
				deleted.Add(b.Add(g.document(-1 - i)))
			case 2:
				b.AddFailure(fmt.Append(nil, "failed", d.Key), "invalid", 0)
			}
		}
		docs, segments = docs[size:], append(segments, segment.Live{Segment: must(b.Segment()), Deleted: deleted})
		if from := g.IntN(len(segments)); g.IntN(4) == 0 {
			var merged bytes.Buffer
			must(segment.Merge(&merged, segments[from:], segment.MergeOptions{}, always))
			segments = append(segments[:from], segment.Live{Segment: must(segment.Open(randomIndex, merged.Bytes()))})
		}
	}
	return segments
}

// corpus returns random documents, and one segment with them.
func (g generator) corpus(count int) (docs []*schema.Document, whole []segment.Live) {
	b := segment.NewBuilder(randomIndex)
	for key := range count {
		docs = append(docs, g.document(key))
		b.Add(docs[key])
	}
	g.Shuffle(count, func(i, j int) { docs[i], docs[j] = docs[j], docs[i] })
	return docs, []segment.Live{{Segment: must(b.Segment())}}
}

// runShards does what the client's node does.
func runShards(t *testing.T, q *query.Query, o match.Options, shards ...[]segment.Live) (total int, hits []match.Hit) {
	t.Helper()
	if len(shards) > 1 && match.NeedsStatistics(randomIndex, q, o) {
		o.Statistics = &match.Statistics{}
		for _, shard := range shards {
			o.Statistics.Add(must(match.DecodeStatistics(must(match.Gather(shard, q, always)).Append(nil))))
		}
	}
	for _, shard := range shards {
		count, found, err := match.Run(shard, q, o, always)
		if err != nil {
			t.Fatal(err)
		}
		total, hits = total+count, append(hits, found...)
	}
	order, limit := match.Order(q, o), o.Limit
	if q.KNN != nil {
		order, limit, total = match.CompareNearest, q.KNN.K, min(total, q.KNN.K)
	}
	slices.SortFunc(hits, func(a, b match.Hit) int { return order(&a, &b) })
	return total, hits[:min(limit, len(hits))]
}

// expectedKeys returns the model's matches in order.
func expectedKeys(docs []*schema.Document, q *query.Query, o match.Options, scores map[string]float64) (keys []string) {
	docs = slices.DeleteFunc(slices.Clone(docs), func(d *schema.Document) bool {
		ok, _ := evaluate(q.Root, d)
		listed := o.InKeys == nil || slices.ContainsFunc(o.InKeys, func(k []byte) bool { return bytes.Equal(k, d.Key) })
		return !ok || !listed || q.KNN != nil && !d.Values[vectorField].Present
	})
	slices.SortFunc(docs, func(a, b *schema.Document) int {
		order := cmp.Compare(scores[string(b.Key)], scores[string(a.Key)])
		if q.KNN != nil {
			order = cmp.Compare(distance(a.Values[vectorField].Vectors, q.KNN.Vector),
				distance(b.Values[vectorField].Vectors, q.KNN.Vector))
		} else if o.SortBy != nil {
			x, y := a.Values[o.SortBy.Field].SortKey, b.Values[o.SortBy.Field].SortKey
			if order = cmp.Or(cmp.Compare(x.Number, y.Number), bytes.Compare(x.Text, y.Text)); o.SortBy.Descending {
				order = -order
			}
			if x.Valid != y.Valid {
				order = map[bool]int{true: -1, false: 1}[x.Valid]
			}
		}
		return cmp.Or(order, bytes.Compare(a.Key, b.Key))
	})
	for i, d := range docs {
		if q.KNN == nil || i < q.KNN.K {
			keys = append(keys, string(d.Key))
		}
	}
	return keys
}

func keysOf(hits []match.Hit) (keys []string) {
	for _, hit := range hits {
		keys = append(keys, string(hit.Key))
	}
	return keys
}

func TestRandomQueriesMatchTheModelInAnyLayout(t *testing.T) {
	for seed := range uint64(12) {
		g := generator{rand.New(rand.NewPCG(seed, 0))}
		docs, whole := g.corpus(pick(g, 20, 400))
		cut := g.IntN(len(docs))
		shards := [][]segment.Live{g.scatter(docs[:cut]), nil, g.scatter(docs[cut:])}
		for i := range 400 {
			q, o := g.request()
			check := func(what string, got, want any) {
				if fmt.Sprint(got) != fmt.Sprint(want) {
					tree, _ := json.Marshal(q)
					t.Fatalf("seed %d, query %d, %s %+v: %s:\ngot  %v\nwant %v", seed, i, tree, o, what, got, want)
				}
			}
			scores, scored := map[string]float64{}, o
			scored.WithScores = true
			check("Each", match.Each(slices.Concat(shards...), q, scored, always, func(row *match.Row) error {
				scores[string(row.Key)] = row.Score
				return nil
			}), nil)
			want := expectedKeys(docs, q, o, scores)
			total, hits := runShards(t, q, o, whole)
			shardedTotal, shardedHits := runShards(t, q, o, shards...)
			check("totals", []int{total, shardedTotal, len(scores)}, slices.Repeat([]int{len(want)}, 3))
			if q.KNN == nil {
				want = want[:min(len(want), o.Limit)]
			}
			check("keys", keysOf(hits), want)
			for _, hit := range hits[:min(len(hits), 10)] {
				d := docs[slices.IndexFunc(docs, func(d *schema.Document) bool { return bytes.Equal(d.Key, hit.Key) })]
				for at, name := range q.Distances {
					check(name+" is yielded", !math.IsNaN(hit.Distances[at]), name == "knn" || yields(q.Root, d, name))
				}
			}
			check("sharded hits", shardedHits, hits)
		}
	}
}

func TestCirclesAnywhereOnTheMap(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 1))}
	docs, whole := g.corpus(300)
	for range 3000 {
		q := &query.Query{Root: g.circle()}
		got, _ := runShards(t, q, match.Options{}, whole)
		want := 0
		for _, d := range docs {
			if ok, _ := evaluate(q.Root, d); ok {
				want++
			}
		}
		if got != want {
			t.Errorf("%+v: got %d matches, want %d", q.Root, got, want)
		}
	}
}

func TestStoppedSearchReturnsNoPartialResult(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(2, 2))}
	_, whole := g.corpus(5000)
	late := 0
	for range 500 {
		q, o := g.request()
		polls, stopAt := 0, 1+g.IntN(5)
		total, hits, err := match.Run(whole, q, o, func() bool { polls++; return polls != stopAt })
		if stopped := polls >= stopAt; stopped != errors.Is(err, match.ErrStopped) || stopped && total+len(hits) > 0 {
			t.Fatalf("stop at poll %d of %d: got %d matches, %v", stopAt, polls, total, err)
		} else if stopped && stopAt > 2 {
			late++
		}
	}
	if late < 20 {
		t.Errorf("only %d searches were stopped midway", late)
	}
}
