package resp

// maxDigits is the longest decimal number of which every value fits an int64.
const maxDigits = 18

// parseInteger parses a decimal integer of the Redis protocol as strictly as Redis does: no plus sign, no leading zero,
// no space, no "-0". ok is false for a number beyond an int64. At most 19 digits are accepted, which cannot overflow
// the uint64 that accumulates them.
func parseInteger(b []byte) (n int64, ok bool) {
	negative := len(b) > 0 && b[0] == '-'
	if negative {
		b = b[1:]
	}
	if len(b) == 0 || len(b) > maxDigits+1 || b[0] == '0' && (len(b) > 1 || negative) {
		return 0, false
	}
	var value uint64
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		value = value*10 + uint64(c-'0')
	}
	const limit = uint64(1) << 63
	switch {
	case negative && value <= limit:
		return -int64(value), true
	case !negative && value < limit:
		return int64(value), true
	}
	return 0, false
}

// maxLengthDigits is the most digits that parseLength accepts. Such numbers fit into an int on any platform.
const maxLengthDigits = 9

// parseLength parses the "digits\r\n" of a RESP array or bulk string header at b[at:], and returns the number and the
// position after it. It serves the parser's fast path. ok is false for anything unusual, such as a sign, a leading
// zero, too many digits or an incomplete line, and the incremental parser then handles the input.
func parseLength(b []byte, at int) (n, next int, ok bool) {
	start := at
	for ; at < len(b); at++ {
		// Bytes below '0' wrap around, so one comparison rejects all non-digits.
		c := b[at] - '0'
		if c > 9 {
			break
		}
		n = n*10 + int(c)
		if at-start >= maxLengthDigits {
			return 0, 0, false
		}
	}
	if at == start || b[start] == '0' && at-start > 1 {
		return 0, 0, false
	}
	if len(b)-at < 2 || b[at] != '\r' || b[at+1] != '\n' {
		return 0, 0, false
	}
	return n, at + 2, true
}
