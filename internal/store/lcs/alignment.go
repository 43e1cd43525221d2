package lcs

import (
	"math/bits"
	"slices"
)

// alignment computes the length of the longest common subsequence (LCS) of the prefixes of two strings a and b.
//
// It processes b byte by byte. The state has one bit for each byte of a: a zero means that the LCS of a and the
// processed part of b grows at that byte. The next byte of b changes 64 bits with one addition (Crochemore and others,
// "A fast and practical bit-vector algorithm for the longest common subsequence problem", 2001). To save memory, only
// every alignmentStep-th state is stored; those in between are computed again when they are needed.
type alignment struct {
	length int // of the longest common subsequence
	b      []byte
	places [256][]uint64 // for each byte value, the bits of a where it occurs
	states [][]uint64    // the state before each step of alignmentStep bytes of b
	step   int           // the step for which rows were computed
	rows   []uint64      // the results of [advance] for each byte of the step
}

// alignmentStep is about the square root of the greatest length of b, so that states and rows take about the same
// memory.
const alignmentStep = 128

// newAlignment computes the length of the longest common subsequence of a and b, for the LCS command. It uses a
// bit-parallel algorithm whose state has one bit for each byte of a, and processes b byte by byte. The zero bits of the
// final state count the length. To save memory, only every alignmentStep-th state is stored, and backtracking
// recomputes those in between.
func newAlignment(a, b []byte) *alignment {
	c := &alignment{b: b, step: -1}
	words := (len(a) + 63) / 64
	for _, value := range b {
		if c.places[value] == nil {
			c.places[value] = make([]uint64, words)
		}
	}
	for i, value := range a {
		if c.places[value] != nil {
			c.places[value][i/64] |= 1 << (i % 64)
		}
	}
	state := slices.Repeat([]uint64{^uint64(0)}, words)
	for j, value := range b {
		if j%alignmentStep == 0 {
			c.states = append(c.states, slices.Clone(state))
		}
		advance(state, c.places[value], nil)
	}
	for _, word := range state {
		c.length += bits.OnesCount64(^word)
	}
	return c
}

// needs reports whether the longest common subsequence (LCS) of a[:i+1] and b[:j+1] is longer than that of a[:i+1] and
// b[:j]. If so, backtracking must not skip b[j]. The answers for a block of alignmentStep bytes of b are recomputed
// from the block's stored state when j enters the block. That overwrites the stored state, so j must not increase from
// one call to the next.
func (c *alignment) needs(i, j int) bool {
	if step := j / alignmentStep; step != c.step {
		state := c.states[step]
		if c.rows == nil {
			c.rows = make([]uint64, alignmentStep*len(state))
		}
		c.step = step
		for at, value := range c.b[step*alignmentStep : min((step+1)*alignmentStep, len(c.b))] {
			advance(state, c.places[value], c.rows[at*len(state):][:len(state)])
		}
	}
	return c.rows[j%alignmentStep*len(c.states[0])+i/64]>>(i%64)&1 != 0
}

// advance is one step of the bit-parallel algorithm for the longest common subsequence (LCS) of a and b. It updates the
// state for the next byte of b, which occurs in a at the bits of places. A zero bit in the state marks a byte of a at
// which the LCS grows. If row is not nil, advance sets its bit i if the byte makes the LCS with a[:i+1] longer, for
// backtracking.
func advance(state, places, row []uint64) {
	var carry, odd uint64 // odd has all bits set, or none
	for w, old := range state {
		found := old & places[w]
		var sum uint64
		// In each run of ones with a match, the carry moves the zero that ends the run down to the lowest match.
		sum, carry = bits.Add64(old, found, carry)
		state[w] = sum | old&^found
		if row != nil {
			// The LCS is longer from a zero's new position up to its old one: where an odd number of bits has changed
			// so far.
			row[w] = odd ^ changesUpTo(old^state[w])
			odd = -(row[w] >> 63)
		}
	}
}

// changesUpTo sets each bit for which x has an odd number of ones from the lowest bit up to that one.
func changesUpTo(x uint64) uint64 {
	for shift := 1; shift < 64; shift *= 2 {
		x ^= x << shift
	}
	return x
}
