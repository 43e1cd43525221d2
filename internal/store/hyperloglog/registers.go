package hyperloglog

import "math"

// Registers are those of one or several sketches: for each register its highest value among them.
type Registers [numRegisters]byte

// Merge adds a sketch to the union in r: each register becomes the maximum of its own value and that in s. It returns
// false if s is corrupt, that is, if its sparse runs do not cover exactly all registers.
func (r *Registers) Merge(s Sketch) bool {
	if s.Dense() {
		for i := 0; i < numRegisters; i += groupRegisters {
			group, into := s.group(i), r[i:i+groupRegisters]
			for j := range into {
				into[j] = max(into[j], byte(group)&registerMask)
				group >>= registerBits
			}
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

// Estimate estimates the number of different elements.
func (r *Registers) Estimate() int64 {
	var counts histogram
	for _, value := range r {
		counts[value]++
	}
	return counts.estimate()
}

// histogram has the number of registers with each value.
type histogram [1 << registerBits]int

// denseHistogram counts the registers of a dense sketch.
func denseHistogram(s Sketch) (counts histogram) {
	// Most registers have one of a few values. With a single table, each increment would wait for the previous one.
	var parts [4][1 << registerBits]uint16
	for i := 0; i < numRegisters; i += groupRegisters {
		group := s.group(i)
		parts[0][group&registerMask]++
		parts[1][group>>(1*registerBits)&registerMask]++
		parts[2][group>>(2*registerBits)&registerMask]++
		parts[3][group>>(3*registerBits)&registerMask]++
		parts[0][group>>(4*registerBits)&registerMask]++
		parts[1][group>>(5*registerBits)&registerMask]++
		parts[2][group>>(6*registerBits)&registerMask]++
		parts[3][group>>(7*registerBits)&registerMask]++
	}
	for value := range counts {
		for i := range parts {
			counts[value] += int(parts[i][value])
		}
	}
	return counts
}

// sparseHistogram counts the registers of a sparse sketch. ok is false if its runs do not cover exactly all registers.
func sparseHistogram(s Sketch) (counts histogram, ok bool) {
	covered := 0
	for at := headerBytes; at < len(s); {
		run := s.run(at)
		counts[run.value] += run.length
		covered += run.length
		at += run.bytes
	}
	return counts, covered == numRegisters
}

// estimate estimates the number of different elements. Source: Otmar Ertl, "New cardinality estimation
// algorithms for HyperLogLog sketches", arXiv:1702.01284, algorithm 6. Each product is rounded separately, so that all
// CPUs get the same result: the float64 conversions prevent fused multiply-add instructions.
func (counts *histogram) estimate() int64 {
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
