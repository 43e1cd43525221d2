package hyperloglog

import "slices"

// run is a run of the sparse encoding: length registers with the same value, encoded in the given number of bytes.
type run struct {
	value  byte
	length int
	bytes  int
}

// run decodes the run of equal registers at a byte offset of the sparse encoding. The top bits select one of Redis's
// three opcodes: 1vvvvvnn for registers of value v+1, 00nnnnnn for zeros, and 01nnnnnn with a second byte for many
// zeros. The length is n+1.
func (s Sketch) run(at int) run {
	b := s[at]
	switch {
	case b&0x80 != 0:
		return run{value: b>>2&0x1f + 1, length: int(b&3) + 1, bytes: 1}
	case b&0x40 == 0:
		return run{length: int(b) + 1, bytes: 1}
	}
	length := int(b&0x3f)<<8 + 1
	if at+1 < len(s) {
		length += int(s[at+1])
	}
	return run{length: length, bytes: 2}
}

// appendRun encodes length registers with the same value; nothing if length is 0. One run holds at most four registers,
// or 16,384 if the value is zero.
func appendRun(dst []byte, value byte, length int) []byte {
	switch {
	case length == 0:
		return dst
	case value > 0:
		return append(dst, 0x80|(value-1)<<2|byte(length-1))
	case length <= maxShortZeroRun:
		return append(dst, byte(length-1))
	}
	return append(dst, 0x40|byte((length-1)>>8), byte(length-1))
}

// raiseSparse sets a register of a run-length encoded sketch to value, unless it is at least that high already. It
// splits the run that contains the register into up to three. It converts the sketch to the dense encoding if the value
// or the sketch gets too large for the sparse one. ok is false if s is corrupt.
func (s Sketch) raiseSparse(register int, value byte) (next Sketch, changed, ok bool) {
	before, at, first := headerBytes, headerBytes, 0
	var old run
	for ; at < len(s); at += old.bytes {
		if old = s.run(at); register < first+old.length {
			break
		}
		before, first = at, first+old.length
	}
	// The runs end before the register, so the sketch is corrupt. With a larger value, toDense reports that below.
	if at >= len(s) && value <= maxSparseValue {
		return s, false, false
	}
	if at < len(s) && old.value >= value {
		return s, false, true
	}
	runs := make([]byte, 0, 5)
	if value <= maxSparseValue {
		runs = appendRun(runs, old.value, register-first)
		runs = appendRun(runs, value, 1)
		runs = appendRun(runs, old.value, first+old.length-1-register)
	}
	if longer := len(runs) - old.bytes; value > maxSparseValue || longer > 0 && len(s)+longer > maxSparseBytes {
		if next, ok = s.toDense(); !ok {
			return s, false, false
		}
		return next.raise(register, value)
	}
	return slices.Replace(s, at, min(at+old.bytes, len(s)), runs...).joinRuns(before), true, true
}

// joinRuns merges adjacent runs of the same nonzero value after a run was split, to keep the sparse encoding short.
// Like Redis, it takes only five steps from the byte offset at, so that both produce the same bytes.
func (s Sketch) joinRuns(at int) Sketch {
	for range 5 {
		if at >= len(s) {
			break
		}
		run := s.run(at)
		if run.value > 0 && at+1 < len(s) {
			if next := s.run(at + 1); next.value == run.value && run.length+next.length <= maxSparseRun {
				s = slices.Replace(s, at, at+2, appendRun(nil, run.value, run.length+next.length)...)
				continue
			}
		}
		at += run.bytes
	}
	return s
}
