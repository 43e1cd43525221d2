package vector

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
)

func always() bool { return true }

func seeded() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func gaussian(r *rand.Rand, dim int, deviation float64) []float64 {
	v := make([]float64, dim)
	for i := range v {
		v[i] = r.NormFloat64() * deviation
	}
	return v
}

func blob(t Type, components []float64) (v []byte) {
	for _, x := range components {
		v = t.Append(v, x)
	}
	return v
}

func hnsw(metric Metric, dim int) Spec {
	return Spec{Algorithm: HNSW, Metric: metric, Dim: dim, M: DefaultM, EFConstruction: 64, EFRuntime: 32}
}

// generate returns a column without a graph.
func generate(spec Spec, rows int, next func() []float64) *Column {
	vectors := make([][]byte, rows)
	for i := range vectors {
		vectors[i] = blob(spec.Type, next())
	}
	var out bytes.Buffer
	must(0, Write(&out, spec, vectors))
	return must(Open(spec, out.Bytes(), nil))
}

func origins(columns ...*Column) (rows []Origin) {
	for i, c := range columns {
		for row := range c.Rows() {
			rows = append(rows, Origin{uint32(i), uint32(row)})
		}
	}
	return rows
}

func merged(rows []Origin, columns ...*Column) []byte {
	var out bytes.Buffer
	must(0, Merge(&out, columns[0].spec, columns, rows, true, always))
	return out.Bytes()
}

func indexed(c *Column) *Column { return must(Open(c.spec, merged(origins(c), c), nil)) }

// ranking sorts all allowed rows.
func ranking(c *Column, query []byte, allowed *roaring.Bitmap) (all []Neighbor) {
	query = c.spec.stored(query)
	for row := range uint32(c.rows) {
		if allowed == nil || allowed.Contains(row) {
			all = append(all, Neighbor{row, c.spec.distance(query, c.vector(row))})
		}
	}
	sortNeighbors(all)
	return all
}

func TestDistances(t *testing.T) {
	type v = []float64
	inf := math.Inf(1)
	for _, test := range []struct {
		a, b v
		want v // by metric
	}{
		{v{3, 4}, v{4, 3}, v{2, -23, 0.04}},
		{v{1, 0}, v{-2, 0}, v{9, 3, 2}},
		{v{0, 0}, v{3, 4}, v{25, 1, 1}},
		{v{3, 4}, v{0, 0}, v{25, 1, 1}},
		{v{math.NaN(), 1}, v{1, 1}, v{inf, inf, inf}},
		{v{0, 1}, v{inf, 1}, v{inf, inf, inf}},
	} {
		for metric, want := range test.want {
			for _, typ := range []Type{Float32, Float64} {
				c := generate(Spec{Type: typ, Dim: 2, Metric: Metric(metric)}, 1, func() v { return test.a })
				got := must(c.Nearest(blob(typ, test.b), 5, 0, nil, always))[0].Distance
				if got != want && !(math.Abs(got-want) < 1e-6) {
					t.Errorf("%v %v of %v and %v: got %v, want %v", typ, Metric(metric), test.a, test.b, got, want)
				}
			}
		}
	}
}

// Scans must be exact also when they skip rows by their codes, and walks must return enough distinct rows.
func TestAwkwardVectors(t *testing.T) {
	r := seeded()
	for round := range 72 {
		spec := hnsw(Metric(round%3), []int{1, 3, 9, 40}[r.IntN(4)])
		spec.Type, spec.M, spec.EFConstruction = Type(round%2), 1+r.IntN(6), 1+r.IntN(20)
		scales := []float64{1, 1, 1, 1e-3, 1e6, 1e14, 1e-14, 1e-25, 1e30, 1e300, 0, math.NaN(), math.Inf(1)}
		usual, offset, mixed := scales[r.IntN(len(scales))], float64(r.IntN(2)*1000), r.IntN(3) > 0
		next := func() []float64 {
			if mixed && r.IntN(10) == 0 {
				return gaussian(r, spec.Dim, scales[r.IntN(len(scales))])
			}
			v := gaussian(r, spec.Dim, 3)
			for i := range v {
				v[i] = math.Round(v[i])*usual + offset
			}
			return v
		}
		flat := generate(spec, 600, next)
		first := indexed(flat)
		for _, c := range []*Column{flat, first, must(Open(spec, merged(origins(first, flat)[200:900], first, flat), nil))} {
			for _, allowed := range []*roaring.Bitmap{nil, nil, sample(r, c.rows, 0.8), sample(r, c.rows, 0.1)} {
				query, k := blob(spec.Type, next()), 1+r.IntN(20)
				all := ranking(c, query, allowed)
				radius := all[k-1].Distance
				want := slices.DeleteFunc(slices.Clone(all), func(n Neighbor) bool { return n.Distance > radius })
				if got := must(c.Nearest(query, k, math.MaxInt, allowed, always)); !slices.Equal(got, want) {
					t.Fatalf("round %d: Nearest: got %v, want %v", round, got, want)
				}
				got := must(c.Within(query, radius, allowed, always))
				if sortNeighbors(got); !slices.Equal(got, want) {
					t.Fatalf("round %d: Within: got %v, want %v", round, got, want)
				}
				checkSelection(t, must(c.Nearest(query, k, 1, allowed, always)), all, k)
				checkSelection(t, must(c.Nearest(query, math.MaxInt, 1, allowed, always)), all, len(all))
			}
		}
	}
}

func sample(r *rand.Rand, rows int, share float64) *roaring.Bitmap {
	allowed := roaring.New()
	for row := range rows {
		if r.Float64() < share {
			allowed.AddInt(row)
		}
	}
	return allowed
}

// checkSelection checks that got is a subsequence of the ranking with at least k rows.
func checkSelection(t *testing.T, got, all []Neighbor, k int) {
	t.Helper()
	if len(got) < k {
		t.Fatalf("got %d rows, want %d", len(got), k)
	}
	for _, n := range got {
		i := slices.Index(all, n)
		if i < 0 {
			t.Fatalf("%v is repeated, out of order, not allowed or inexact", n)
		}
		all = all[i+1:]
	}
}

func TestNothingToFind(t *testing.T) {
	spec, next := hnsw(L2, 8), embeddings(seeded(), 8)
	c, query := indexed(generate(spec, MinGraphRows, next)), blob(Float32, next())
	if got := slices.Concat(
		must(c.Nearest(query, 0, 0, nil, always)), must(c.Nearest(query, 1, 0, roaring.New(), always)),
		must(c.Within(query, -1, nil, always)),
		must(indexed(generate(spec, 0, next)).Nearest(query, 1, 0, nil, always)),
	); len(got) > 0 {
		t.Errorf("got %v", got)
	}
}

func TestWrongSizesAreErrors(t *testing.T) {
	c := generate(hnsw(L2, 3), MinGraphRows, embeddings(seeded(), 3))
	data := merged(origins(c), c)
	for n := 0; n < len(data); n += 61 {
		if _, err := Open(c.spec, data[:n], nil); err == nil {
			t.Fatalf("opened %d of %d bytes", n, len(data))
		}
	}
	if _, err := c.Nearest(data[:11], 1, 0, nil, always); err == nil {
		t.Error("searched for a short vector")
	}
	if Write(io.Discard, c.spec, [][]byte{data[:13]}) == nil {
		t.Error("wrote a long vector")
	}
}

func TestStoppingIsAnError(t *testing.T) {
	flat := generate(hnsw(L2, 4), 1100, embeddings(seeded(), 4))
	c := indexed(flat)
	failure := func(_ []Neighbor, err error) error { return err }
	for name, work := range map[string]func(func() bool) error{
		"walk":  func(goOn func() bool) error { return failure(c.Nearest(c.vector(0), 1, 0, nil, goOn)) },
		"scan":  func(goOn func() bool) error { return failure(flat.Nearest(c.vector(0), 1, 0, nil, goOn)) },
		"range": func(goOn func() bool) error { return failure(c.Within(c.vector(0), 1, nil, goOn)) },
		"merge": func(goOn func() bool) error {
			return Merge(io.Discard, c.spec, []*Column{c, flat}, origins(c, flat)[5:1105], true, goOn)
		},
	} {
		polls := 0
		if must(0, work(func() bool { polls++; return true })); polls == 0 {
			t.Errorf("%s never polls", name)
		}
		for left := range polls {
			if err := work(func() bool { left--; return left != -1 }); !errors.Is(err, ErrStopped) {
				t.Errorf("%s: got %v, want ErrStopped", name, err)
			}
		}
	}
}

func TestMergeIsIncrementalDeterministicAndBounded(t *testing.T) {
	spec, next := hnsw(Cosine, 24), embeddings(seeded(), 24)
	columns := []*Column{indexed(generate(spec, 600, next)), indexed(generate(spec, 4000, next))}
	rows, polls := origins(columns...), 0
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	must(0, Merge(io.Discard, spec, columns, rows, true, func() bool { polls++; return true }))
	runtime.ReadMemStats(&after)
	if got, most := int(after.TotalAlloc-before.TotalAlloc), spec.BuildBytes(len(rows)); got > most {
		t.Errorf("allocated %d bytes, want at most %d", got, most)
	}
	if polls < 600 || polls > 650+3*len(rows)/pollRows {
		t.Errorf("got %d polls, want about one for each of 600 insertions", polls)
	}
	if !bytes.Equal(merged(rows, columns...), merged(rows, columns...)) {
		t.Error("two merges of the same rows differ")
	}
}
