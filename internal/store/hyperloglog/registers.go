package hyperloglog

import "math"

// Registers are those of one or several sketches: for each register its highest value among them.
type Registers [numRegisters]byte

// Merge adds a sketch to the union in r: each register becomes the maximum of its own value and that in s. It returns
// false if s is corrupt, that is, if its sparse runs do not cover exactly all registers.
func (r *Registers) Merge(s Sketch) bool {
	if s.Dense() {
		for i := range r {
			r[i] = max(r[i], s.register(i))
		}
		return true
	}
	i := 0
	for at := headerBytes; at < len(s); {
		run := s.run(at)
		if i+run.length > numRegisters {
			return false
		}
		if run.value > 0 {
			for j := range r[i : i+run.length] {
				r[i+j] = max(r[i+j], run.value)
			}
		}
		i, at = i+run.length, at+run.bytes
	}
	return i == numRegisters
}

// Estimate estimates the number of different elements. Source: Otmar Ertl, "New cardinality estimation
// algorithms for HyperLogLog sketches", arXiv:1702.01284, algorithm 6. Each product is rounded separately, so that all
// CPUs get the same result: the float64 conversions prevent fused multiply-add instructions.
func (r *Registers) Estimate() int64 {
	var counts [1 << registerBits]int
	for _, value := range r {
		counts[value]++
	}
	const m = float64(numRegisters)
	z := float64(m * tau((m-float64(counts[maxZeros+1]))/m))
	for k := maxZeros; k >= 1; k-- {
		z = float64((z + float64(counts[k])) * 0.5)
	}
	z += float64(m * sigma(float64(counts[0])/m))
	return int64(math.Round(0.5 / math.Ln2 * m * m / z))
}

// sigma is the function of that name in Ertl's HyperLogLog estimator, which corrects for empty registers. x is their
// fraction. It sums an infinite series until a term no longer changes the result. The float64 conversions prevent fused
// multiply-add instructions, so that all CPUs round alike.
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	for z, y := x, 1.0; ; y += y {
		x = float64(x * x)
		next := z + float64(x*y)
		if next == z {
			return z
		}
		z = next
	}
}

// tau is the function of that name in Ertl's HyperLogLog estimator, which corrects for registers at their maximum
// value. x is the fraction of the other registers. It sums an infinite series until a term no longer changes the
// result. The float64 conversions prevent fused multiply-add instructions, so that all CPUs round alike.
func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	for z, y := 1-x, 0.5; ; y *= 0.5 {
		x = math.Sqrt(x)
		next := z - float64(float64((1-x)*(1-x))*y)
		if next == z {
			return z / 3
		}
		z = next
	}
}
