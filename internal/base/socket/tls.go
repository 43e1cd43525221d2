package socket

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"
)

// tlsChunkBytes is how much is encrypted at a time. The result fits into one direct call.
const tlsChunkBytes = maxDirectBytes - 4<<10

// maxHeldBytes bounds the encrypted records that wait for space in the socket's buffer: one chunk, and answers to TLS
// messages of a peer that reads nothing.
const maxHeldBytes = 2 * maxDirectBytes

var errFlooded = errors.New("the peer sends TLS messages but does not read the responses")

// TLS is a TLS connection over a TCP socket. In addition to what [tls.Conn] does, it can write without waiting. After a
// failed write, for example at the deadline, it cannot be used any more: the other side may have got only a part of a
// record.
type TLS struct {
	*tls.Conn
	wire *wire
	// ahead is the byte that buffered has taken from crypto/tls, if any. It belongs to the reader.
	ahead []byte

	writing sync.Mutex
	// unreported counts the bytes that writeNow has encrypted but reported as unwritten, because some of their records
	// are still held. The caller passes them again at the beginning of the next write, which skips them.
	unreported int
}

// Server returns the accepting side of a TLS connection. It owns tcp. The handshake has not been made yet.
func Server(tcp *net.TCPConn, config *tls.Config) *TLS { return newTLS(tcp, config, tls.Server) }

// Client returns the dialling side of a TLS connection. It owns tcp. The handshake has not been made yet.
func Client(tcp *net.TCPConn, config *tls.Config) *TLS { return newTLS(tcp, config, tls.Client) }

func newTLS(tcp *net.TCPConn, config *tls.Config, side func(net.Conn, *tls.Config) *tls.Conn) *TLS {
	w := &wire{Conn: tcp}
	w.reader, w.writer = newDirectPair(tcp)
	return &TLS{Conn: side(w, config), wire: w}
}

// NetConn returns the TCP connection, for its options and counters.
func (t *TLS) NetConn() net.Conn { return t.wire.Conn }

// HandshakeContext performs the TLS handshake, and then switches the underlying socket to non-blocking writes. If ctx
// ends first, the connection is closed.
func (t *TLS) HandshakeContext(ctx context.Context) error {
	err := t.Conn.HandshakeContext(ctx)
	if err == nil && t.wire.reader != nil {
		t.wire.finishHandshake()
	}
	return err
}

// Read implements net.Conn. Unlike crypto/tls, it continues past the end of a record: a client may send one for each
// command of a pipeline, and the commands of one read share a sync.
func (t *TLS) Read(into []byte) (n int, err error) {
	if n = copy(into, t.ahead); n > 0 {
		t.ahead = nil
	} else if n, err = t.Conn.Read(into); err != nil {
		return n, err
	}
	return n + t.readNow(into[n:]), nil
}

// buffered is [Conn.Buffered]. With crypto/tls, only a read can tell.
func (t *TLS) buffered() bool {
	if len(t.ahead) == 0 {
		first := make([]byte, 1)
		t.ahead = first[:t.readNow(first)]
	}
	return len(t.ahead) > 0
}

// readNow reads without waiting. It needs to return no error, because crypto/tls continues after a timeout, and repeats
// any other error.
func (t *TLS) readNow(into []byte) (total int) {
	t.wire.nonblocking = true
	for total < len(into) {
		n, err := t.Conn.Read(into[total:])
		if total += n; err != nil {
			break
		}
	}
	t.wire.nonblocking = false
	return total
}

// Write encrypts and sends all of data, and blocks at most until the write deadline. It encrypts one chunk at a time
// and flushes it before the next, which bounds the memory for unsent records.
func (t *TLS) Write(data []byte) (written int, err error) {
	t.writing.Lock()
	defer t.writing.Unlock()
	// writeNow has already encrypted these leading bytes. Encrypting them again would send them twice.
	written = min(t.unreported, len(data))
	t.unreported -= written
	for err = t.wire.flush(); err == nil && written < len(data); err = t.wire.flush() {
		chunk := data[written:min(written+tlsChunkBytes, len(data))]
		if _, err := t.encrypt(chunk); err != nil {
			return written, err
		}
		written += len(chunk)
	}
	return written, err
}

// writeNow is the non-blocking write of a TLS connection: it encrypts and sends data until the socket's buffer is full.
// It returns how many bytes count as written. The caller must begin its next write with the remaining bytes.
func (t *TLS) writeNow(data []byte) (written int) {
	t.writing.Lock()
	defer t.writing.Unlock()
	if t.unreported > 0 {
		if !t.wire.push() {
			return 0
		}
		written, t.unreported = t.unreported, 0
	}
	for written < len(data) {
		chunk := data[written:min(written+tlsChunkBytes, len(data))]
		sent, err := t.encrypt(chunk)
		if err != nil {
			return written // the next write returns the error
		}
		written += len(chunk)
		if !sent {
			// The chunk is encrypted, which cannot be undone, but some of its records are still unsent. Reporting one
			// byte less forces the caller to write again. That write sends the records and skips the byte.
			t.unreported = 1
			return written - 1
		}
	}
	return written
}

// encrypt encrypts a chunk, and sends as much as the socket accepts. It reports whether everything was sent.
func (t *TLS) encrypt(chunk []byte) (sent bool, err error) {
	t.wire.cork()
	_, err = t.Conn.Write(chunk)
	return t.wire.push(), err
}

// wire is the connection under TLS. During the handshake it is the plain socket. After that its Write never waits: it
// holds the records that do not fit into the socket's buffer.
type wire struct {
	net.Conn
	reader, writer *direct
	// Only the reader uses these:
	nonblocking bool // a read times out instead of waiting
	filled      bool // the last read has filled its buffer, so the socket may have more

	mu struct {
		sync.Mutex
		handshakeDone bool
		corked        bool   // another call will send the held records
		held          []byte // encrypted records; nil if there are none
		failed        error
	}
}

// buffers are the buffers for held records. They are shared, so that idle connections need none.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

func (w *wire) finishHandshake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.handshakeDone = true
}

// Read waits for bytes, unless the wire is nonblocking. Then it also saves a system call that would find nothing.
func (w *wire) Read(into []byte) (n int, err error) {
	switch {
	case w.nonblocking && !w.filled:
		return 0, os.ErrDeadlineExceeded
	case w.reader == nil || len(into) == 0:
		return w.Conn.Read(into)
	case w.nonblocking:
		n, err = w.reader.readNow(into)
	default:
		n, err = w.reader.read(into)
	}
	w.filled = n == len(into)
	return n, err
}

// Write receives the encrypted records of crypto/tls. During the handshake it writes them to the socket, and may block.
// Afterwards it never blocks, because crypto/tls cannot continue after a partial write: it buffers the records, and
// sends what the socket accepts unless the wire is corked. Most records are application data; others are alerts and
// responses to key updates.
func (w *wire) Write(records []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case !w.mu.handshakeDone:
		w.mu.Unlock()
		defer w.mu.Lock()
		return w.Conn.Write(records)
	case w.mu.failed != nil:
		return 0, w.mu.failed
	case len(w.mu.held)+len(records) > maxHeldBytes:
		w.mu.failed = errFlooded
		return 0, w.mu.failed
	}
	if w.mu.held == nil {
		w.mu.held = (*buffers.Get().(*[]byte))[:0]
	}
	w.mu.held = append(w.mu.held, records...)
	if !w.mu.corked {
		w.pushLocked()
	}
	return len(records), nil
}

// cork holds back all records until the next push.
func (w *wire) cork() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.corked = true
}

// push sends as much as the socket accepts, and reports whether nothing is held any more.
func (w *wire) push() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.corked = false
	w.pushLocked()
	return len(w.mu.held) == 0
}

// pushLocked sends as much of the buffered TLS records as the socket accepts without blocking, and keeps the rest. It
// returns an emptied buffer to the pool, so that an idle connection holds none.
func (w *wire) pushLocked() {
	sent := 0
	for sent < len(w.mu.held) {
		n, _ := w.writer.move(w.writer.raw.Write, w.mu.held[sent:]) // flush returns the error
		if n == 0 {
			break
		}
		sent += n
	}
	if left := copy(w.mu.held, w.mu.held[sent:]); left > 0 {
		w.mu.held = w.mu.held[:left]
	} else {
		release(w.mu.held)
		w.mu.held = nil
	}
}

// flush sends all buffered TLS records, and blocks at most until the write deadline. A failure is permanent.
func (w *wire) flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.mu.held) > 0 && w.mu.failed == nil {
		records := w.mu.held
		// The lock is released during the blocking write, because the reading goroutine may add records, such as an
		// alert. The cork keeps it from sending those ahead of these; the next iteration sends them.
		w.mu.held, w.mu.corked = nil, true
		w.mu.Unlock()
		_, err := w.Conn.Write(records)
		release(records)
		w.mu.Lock()
		w.mu.corked, w.mu.failed = false, err
	}
	return w.mu.failed
}

func release(buffer []byte) {
	if cap(buffer) > 0 && cap(buffer) <= maxHeldBytes {
		buffers.Put(&buffer)
	}
}
