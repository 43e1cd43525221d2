package resp

import (
	"bytes"

	"github.com/katakv/katakv/internal/base/invariant"
)

// buffer holds received bytes, the parsed ones first.
//
//	data: [ parsed | unread | free ]
//	      0      read  len(data)  cap(data)
//
// Invariant: read <= len(data).
type buffer struct {
	data []byte
	read int
	// scanned is the number of unread bytes that are known to have no line end. So a long line that arrives in small
	// chunks is searched only once.
	scanned int
	// want is the size of the next allocation. It doubles whenever a read fills the buffer.
	want int
}

func (b *buffer) unread() []byte { return b.data[b.read:] }

// consume marks n unread bytes as parsed.
func (b *buffer) consume(n int) {
	b.read += n
	b.scanned = 0
	if b.read > len(b.data) {
		invariant.Check(false, "consumed %d of %d buffered bytes", b.read, len(b.data))
	}
}

// space returns at least minBytes of free memory after the unread bytes.
func (b *buffer) space(minBytes int) []byte {
	checkSpace(minBytes)
	if b.read == len(b.data) {
		b.data, b.read = b.data[:0], 0
		if cap(b.data) < b.want || cap(b.data) > max(maxBufferBytes, minBytes) {
			b.data = nil
		}
	}
	if cap(b.data)-len(b.data) >= minBytes {
		return b.data[len(b.data):cap(b.data)]
	}
	unread := b.unread()
	// Move the bytes to the front only if that frees half of the buffer. Otherwise a long line would be moved again for
	// each of its chunks.
	if len(unread) <= cap(b.data)/2 && len(unread)+minBytes <= cap(b.data) && b.want <= cap(b.data) {
		b.data = b.data[:copy(b.data[:cap(b.data)], unread)]
	} else {
		size := max(b.want, minBufferBytes, 2*len(unread), len(unread)+minBytes)
		b.data = append(make([]byte, 0, size), unread...)
	}
	b.read = 0
	return b.data[len(b.data):cap(b.data)]
}

// commit adds the n bytes that were written into the last space.
func (b *buffer) commit(n int) {
	b.data = b.data[:len(b.data)+n]
	if n > 0 && len(b.data) == cap(b.data) {
		b.want = min(2*cap(b.data), maxBufferBytes)
	}
}

// line returns the first unread line without its "\n", and does not consume it. ok is false if the first limit bytes
// have no line end. Then more bytes are needed, or, if limit bytes are there, the line is too long.
func (b *buffer) line(limit int) (line []byte, ok bool) {
	unread := b.unread()
	if len(unread) > limit {
		unread = unread[:limit]
	}
	if i := bytes.IndexByte(unread[b.scanned:], '\n'); i >= 0 {
		return unread[:b.scanned+i], true
	}
	b.scanned = len(unread)
	return nil, false
}

// checkSpace and checkCommit detect mistakes of the caller. They only call invariant.Check after a failed test, because
// its arguments are allocated.
func checkSpace(minBytes int) {
	if minBytes <= 0 {
		invariant.Check(false, "space for %d bytes", minBytes)
	}
}

func checkCommit(n, space int) {
	if n < 0 || n > space {
		invariant.Check(false, "committed %d bytes of a space of %d", n, space)
	}
}

// reserve grows the capacity of data, which holds only received bytes, to fit at least n more. It allocates target
// bytes at once if that is at most twice what was received. So the cost of copying stays linear, and a declared length
// alone allocates nothing.
func reserve(data []byte, n, target int) []byte {
	free := cap(data) - len(data)
	if free > 0 && free >= n {
		return data
	}
	size := max(len(data)+n, min(2*(len(data)+n), target))
	return append(make([]byte, 0, size), data...)
}
