package hyperloglog

import (
	"encoding/binary"
	"math/bits"

	"github.com/katakv/katakv/internal/base/murmur"
)

// The format of a HyperLogLog, which is that of Redis:
//
//	+--------+----------+-------+----------------------+-----------+
//	| "HYLL" | encoding | zeros | estimate, u64 little | registers |
//	| 4 B    | 1 B      | 3 B   | 8 B endian           | rest      |
//	+--------+----------+-------+----------------------+-----------+
//
// The highest bit of the estimate marks it as outdated. A hash of each element selects one of 16384 registers. The
// register holds the greatest number of trailing zeros, plus one, of the hashes that selected it. Encoding 0 is dense:
// six bits for each register, the lowest ones first. Encoding 1 is sparse: runs of equal registers.
//
//	00nnnnnn            n+1 registers are 0
//	01nnnnnn nnnnnnnn   n+1 registers are 0
//	1vvvvvnn            n+1 registers are v+1
const (
	headerBytes     = 16
	numRegisters    = 1 << 14
	maxZeros        = 64 - 14
	registerBits    = 6
	registerMask    = 1<<registerBits - 1
	groupRegisters  = 8 // fill six bytes
	denseBytes      = headerBytes + numRegisters*registerBits/8
	encodingDense   = 0
	encodingSparse  = 1
	encodingAt      = 4
	estimateAt      = 8
	outdated        = 0x80
	maxSparseRun    = 4
	maxSparseValue  = 32 // the highest register in the sparse encoding
	maxShortZeroRun = 64
	maxSparseBytes  = 3000 // a longer one becomes dense: hll-sparse-max-bytes of Redis
)

// Sketch is a HyperLogLog. Methods with a result ok return false if the registers are damaged.
type Sketch []byte

// New returns an empty HyperLogLog.
func New() Sketch {
	h := append(Sketch("HYLL"), make([]byte, headerBytes-4)...)
	h[encodingAt] = encodingSparse
	return appendRun(h, 0, numRegisters)
}

// Valid checks the header, as Redis does before any command. Other methods may be called only if it returns true.
func (s Sketch) Valid() bool {
	return len(s) >= headerBytes && string(s[:4]) == "HYLL" &&
		(s.Dense() && len(s) == denseBytes || s[encodingAt] == encodingSparse)
}

// Dense reports whether the encoding is dense.
func (s Sketch) Dense() bool { return s[encodingAt] == encodingDense }

// Outdate marks the estimate in the header as outdated.
func (s Sketch) Outdate() { s[headerBytes-1] |= outdated }

// Estimate estimates the number of different elements. It uses the estimate in the header unless that is outdated.
func (s Sketch) Estimate() (n int64, ok bool) {
	if s[headerBytes-1]&outdated == 0 {
		return int64(binary.LittleEndian.Uint64(s[estimateAt:])), true
	}
	if s.Dense() {
		return new(denseHistogram(s)).estimate(), true
	}
	counts, ok := sparseHistogram(s)
	if !ok {
		return 0, false
	}
	return counts.estimate(), true
}

// Add adds an element. changed reports whether that has changed a register. The result may be another slice than s.
func (s Sketch) Add(element []byte) (next Sketch, changed, ok bool) {
	return s.raise(place(element))
}

// Raise merges r into the sketch, as PFMERGE does: each register becomes the maximum of both values. It updates
// sparse registers one by one, so that their encoding is the same as in Redis. With dense, the result has the dense
// encoding. ok is false if s is corrupt.
func (s Sketch) Raise(r *Registers, dense bool) (next Sketch, ok bool) {
	next, ok = s, true
	if dense {
		next, ok = s.toDense()
	}
	if ok && next.Dense() {
		all := *r
		all.Merge(next)
		next.setRegisters(&all)
		return next, true
	}
	for i := 0; ok && i < len(r); i++ {
		if r[i] > 0 {
			next, _, ok = next.raise(i, r[i])
		}
	}
	return next, ok
}

// place returns the register of an element, and the value that the register must have at least.
func place(element []byte) (register int, value byte) {
	hash := murmur.Sum64A(element, 0xadc83b19)
	return int(hash % numRegisters), byte(bits.TrailingZeros64(hash/numRegisters|1<<maxZeros) + 1)
}

// raise sets a register to value unless it is higher already. changed reports whether it was lower. The result may be
// another slice than s.
func (s Sketch) raise(register int, value byte) (next Sketch, changed, ok bool) {
	if !s.Dense() {
		return s.raiseSparse(register, value)
	}
	if s.register(register) >= value {
		return s, false, true
	}
	s.setRegister(register, value)
	return s, true, true
}

// register returns register i of the dense encoding. Registers have six bits, so one may span two bytes.
func (s Sketch) register(i int) byte {
	at, shift := headerBytes+i*registerBits/8, i*registerBits%8
	pair := uint16(s[at])
	if at+1 < len(s) {
		pair |= uint16(s[at+1]) << 8
	}
	return byte(pair >> shift & (1<<registerBits - 1))
}

// group returns groupRegisters registers of the dense encoding, lowest bits first. i is a multiple of that number.
func (s Sketch) group(i int) uint64 {
	// Eight bytes are read at once. They end with the group, since the header precedes the first one.
	end := headerBytes + (i+groupRegisters)*registerBits/8
	return binary.LittleEndian.Uint64(s[end-8:]) >> (64 - groupRegisters*registerBits)
}

// setRegister sets register i of the dense encoding. Registers have six bits, so one may span two bytes.
func (s Sketch) setRegister(i int, value byte) {
	at, shift := headerBytes+i*registerBits/8, i*registerBits%8
	mask, pair := uint16(1<<registerBits-1)<<shift, uint16(value)<<shift
	s[at] = s[at]&^byte(mask) | byte(pair)
	if mask>>8 != 0 {
		s[at+1] = s[at+1]&^byte(mask>>8) | byte(pair>>8)
	}
}

// setRegisters sets all registers of the dense encoding. Four of them fill three bytes.
func (s Sketch) setRegisters(r *Registers) {
	for i, at := 0, headerBytes; i < numRegisters; i, at = i+4, at+3 {
		s[at] = r[i] | r[i+1]<<6
		s[at+1] = r[i+1]>>2 | r[i+2]<<4
		s[at+2] = r[i+2]>>4 | r[i+3]<<2
	}
}

// toDense converts s from the run-length (sparse) encoding to the dense one, which has six bits for each register. It
// returns false if s is corrupt.
func (s Sketch) toDense() (Sketch, bool) {
	if s.Dense() {
		return s, true
	}
	var registers Registers
	if !registers.Merge(s) {
		return nil, false
	}
	dense := make(Sketch, denseBytes)
	copy(dense, s[:headerBytes])
	dense[encodingAt] = encodingDense
	dense.setRegisters(&registers)
	return dense, true
}
