package vector

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv/internal/store/search/block"
	"github.com/katakv/katakv/internal/testbed/require"
)

// embeddings imitates text embeddings: unit vectors around topics, with a common offset, one dominant dimension and a
// low intrinsic dimension.
func embeddings(r *rand.Rand, dim int) func() []float64 {
	const intrinsic, topicCount = 24, 40
	basis, topics := gaussian(r, intrinsic*dim, 1), gaussian(r, topicCount*intrinsic, 1)
	return func() []float64 {
		v := gaussian(r, dim, 1)
		v[0] += 100
		for j, x := range topics[r.IntN(topicCount)*intrinsic:][:intrinsic] {
			x += 0.7 * r.NormFloat64()
			for i := range v {
				v[i] += x * basis[j*dim+i]
			}
		}
		return unit(v)
	}
}

func unit(v []float64) []float64 {
	square := 0.0
	for _, x := range v {
		square += x * x
	}
	return scaled(v, 1/math.Sqrt(square))
}

func scaled(v []float64, factor float64) []float64 {
	for i := range v {
		v[i] *= factor
	}
	return v
}

// recall returns recall@10, and the share of queries that the graph answered.
func recall(t *testing.T, c *Column, ef int, next func() []float64, allowed *roaring.Bitmap) (found, walked float64) {
	t.Helper()
	const queries, k = 100, 10
	flat := &Column{spec: c.spec, rows: c.rows, vectors: c.vectors}
	for range queries {
		query := blob(c.spec.Type, next())
		limit := must(flat.Nearest(query, k, 0, allowed, always))[k-1].Distance
		got := must(c.Nearest(query, k, ef, allowed, always))
		for i := range k {
			if got[i].Distance <= limit {
				found++
			}
		}
		s := must(c.newSearch(query, allowed, always))
		if s.k = k; s.walk(ef) {
			walked++
		}
	}
	return found / (queries * k), walked / queries
}

func recallRows() int {
	if require.Full() {
		return 30000
	}
	return 3000
}

func TestRecall(t *testing.T) {
	type v = []float64
	const dim = 64
	source := rand.NewPCG(1, 2)
	r := rand.New(source)
	text := embeddings(r, dim)
	var centers []v
	for range 30 {
		centers = append(centers, text())
	}
	near := func(deviation float64) v {
		x := make(v, dim)
		copy(x, gaussian(r, 12, deviation))
		for i, c := range centers[r.IntN(len(centers))] {
			x[i] += c
		}
		return unit(x)
	}
	mix := func(share float64, other func() v) func() v {
		return func() v {
			if r.Float64() < share {
				return other()
			}
			return text()
		}
	}
	for name, next := range map[string]func() v{
		"embeddings":     text,
		"varied lengths": func() v { return gaussian(r, 16, math.Exp(r.NormFloat64()/2)) },
		"outliers":       mix(0.01, func() v { return gaussian(r, dim, 1e6) }),
		"duplicates":     mix(0.5, func() v { return near(0) }),
		"zero and NaN":   mix(0.05, func() v { return scaled(text(), v{0, math.NaN()}[r.IntN(2)]) }),
		"tight clusters": func() v { return near(1e-3) },
		"uneven scales":  func() v { return append(gaussian(r, 11, 1), 300*r.NormFloat64()) },
	} {
		for _, metric := range []Metric{L2, IP, Cosine} {
			t.Run(name+"/"+metric.String(), func(t *testing.T) {
				source.Seed(3, 4)
				c := indexed(generate(hnsw(metric, len(next())), recallRows(), next))
				found, walked := recall(t, c, 48, next, nil)
				t.Logf("recall %.3f, walked %.2f, loose %d", found, walked, c.graph.loose.count())
				if found < 0.95 || walked < 0.85 {
					t.Error("want a recall of 0.95, from the graph")
				}
			})
		}
	}
}

func TestRecallWithFilters(t *testing.T) {
	r := seeded()
	next := embeddings(r, 64)
	c, region := indexed(generate(hnsw(Cosine, 64), recallRows(), next)), roaring.New()
	for _, n := range ranking(c, c.vector(0), nil)[:c.rows/2] {
		region.Add(n.Row)
	}
	for i, allowed := range []*roaring.Bitmap{
		region, sample(r, c.rows, 0.9), sample(r, c.rows, 0.5), sample(r, c.rows, 0.2), sample(r, c.rows, 0.01),
	} {
		if found, _ := recall(t, c, 40, next, allowed); found < 0.95 {
			t.Errorf("filter %d: got a recall of %.3f, want 0.95", i, found)
		}
	}
	low, _ := recall(t, c, 10, next, nil)
	if high, walked := recall(t, c, 60, next, nil); high <= low || walked < 0.9 {
		t.Errorf("a larger ef took recall from %.3f to %.3f, with %.2f walked", low, high, walked)
	}
}

func TestRecallSurvivesChurn(t *testing.T) {
	r := seeded()
	spec, next := hnsw(Cosine, 64), embeddings(r, 64)
	c := indexed(generate(spec, recallRows(), next))
	for range 12 {
		fresh := generate(spec, c.rows/2, next)
		rows := origins(c, fresh)
		r.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		c = must(Open(spec, merged(rows[:c.rows], c, fresh), nil))
	}
	want, _ := recall(t, indexed(generate(spec, c.rows, next)), 24, next, nil)
	got, walked := recall(t, c, 24, next, nil)
	t.Logf("recall %.3f, of a new graph %.3f", got, want)
	if got < want-0.02 || walked < 0.9 {
		t.Error("the graph has degraded")
	}
}

func BenchmarkGraph(b *testing.B) {
	next := embeddings(seeded(), 128)
	flat := generate(hnsw(Cosine, 128), 3000, next)
	b.Run("build", func(b *testing.B) {
		for b.Loop() {
			indexed(flat)
		}
	})
	b.Run("search", func(b *testing.B) {
		data, queries := merged(origins(flat), flat), generate(flat.spec, 256, next)
		c := must(Open(flat.spec, data, block.NewChecker(data, new(block.Epoch), func() {})))
		for i := uint32(0); b.Loop(); i++ {
			must(c.Nearest(queries.vector(i%256), 10, 0, nil, always))
		}
	})
}
