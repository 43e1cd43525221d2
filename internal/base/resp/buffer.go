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

// space returns at least minBytes of free memory after the unread bytes, for the next read from the socket. To make
// that much, it moves the unread bytes to the front of the buffer or allocates a larger one.
func (b *buffer) space(minBytes int) []byte {
	checkSpace(minBytes)
	if b.read == len(b.data) {
		b.data, b.read = b.data[:0], 0
		// An empty buffer can be replaced without copying: by a larger one if reads have been filling it, or by a
		// smaller one if a long line has inflated it.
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

// commit adds the n bytes that were read into the memory from space. If they have filled the buffer, more input is
// probably waiting, so the next allocation is doubled.
func (b *buffer) commit(n int) {
	b.data = b.data[:len(b.data)+n]
	if n > 0 && len(b.data) == cap(b.data) {
		b.want = min(2*cap(b.data), maxBufferBytes)
	}
}

// line returns the first unread line without its "\n", and does not consume it. ok is false if the first limit bytes
// have no line end. In that case the line is too long if limit bytes are buffered, and otherwise incomplete. The search
// resumes where the previous call stopped, so a line that arrives in small chunks is scanned only once.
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

// reserve returns data, the received bytes of a command or reply, with capacity for n more bytes, and for at least one.
// target is the expected final size. The capacity grows toward target, but at most doubles. So the cost of
// copying stays linear, and a peer cannot make the parser allocate memory by only declaring a large length.
func reserve(data []byte, n, target int) []byte {
	free := cap(data) - len(data)
	if free > 0 && free >= n {
		return data
	}
	size := max(len(data)+n, min(2*(len(data)+n), target))
	isFirstPart := len(data) < n && size < target
	if isFirstPart { // thousands of connections may wait for memory with theirs
		size = len(data) + n
	}
	return append(make([]byte, 0, size), data...)
}
