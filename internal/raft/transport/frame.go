package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/katakv/katakv/internal/raft/wire"
)

// frameReader reads frames of up to limit bytes from a node or an administrator, once the handshake is over.
type frameReader struct {
	r       *bufio.Reader
	limit   int
	scratch []byte // reused for payloads of which the decoded message is a copy
	scripts wire.ScriptTable
}

func newFrameReader(r io.Reader, limit, buffer int) *frameReader {
	return &frameReader{r: bufio.NewReaderSize(r, buffer), limit: limit}
}

// next reads one frame, verifies its checksum, and returns the decoded message and the frame's size. io.EOF means that
// the connection ended between two frames.
func (f *frameReader) next() (m wire.Message, size int, err error) {
	// The first byte of the payload is the kind of message, which decides whether the payload's memory can be reused.
	head, err := f.r.Peek(wire.FrameHeaderBytes + 1)
	if err != nil {
		if len(head) > 0 && errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, 0, err
	}
	header, err := wire.ParseFrameHeader([wire.FrameHeaderBytes]byte(head), f.limit)
	if err != nil {
		return nil, 0, err
	}
	reuse := !wire.Aliases(head[wire.FrameHeaderBytes], header.Length)
	if _, err := f.r.Discard(wire.FrameHeaderBytes); err != nil {
		return nil, 0, err
	}
	payload := []byte(nil)
	if reuse {
		payload = f.scratch
	}
	payload, err = readGrowing(f.r, payload[:0], header.Length)
	if err != nil {
		return nil, 0, fmt.Errorf("frame of %d bytes: %w", header.Length, err)
	}
	if reuse && cap(payload) <= maxReusedBufferBytes {
		f.scratch = payload
	}
	if err := header.Check(payload); err != nil {
		return nil, 0, err
	}
	m, err = wire.Decode(payload)
	// The sender leaves out the source of a script that it has already sent on this connection.
	if forward, ok := m.(*wire.Forward); ok {
		err = f.scripts.Expand(forward)
	}
	return m, wire.FrameHeaderBytes + header.Length, err
}

// trustedShare is the part of a frame, as a divisor, after which its announced length is believed. Otherwise the last
// growth of its buffer could need twice its size.
const trustedShare = 8

// readGrowing reads into buf until it has n bytes. The buffer grows only as bytes arrive, so a peer cannot make this
// node allocate much memory just by announcing a large length.
func readGrowing(r io.Reader, buf []byte, n int) ([]byte, error) {
	for len(buf) < n {
		if len(buf) == cap(buf) {
			size := min(n, max(firstPayloadBytes, 2*cap(buf)))
			if len(buf) >= n/trustedShare {
				size = n
			}
			grown := make([]byte, len(buf), size)
			copy(grown, buf)
			buf = grown
		}
		end := min(n, cap(buf))
		got, err := io.ReadFull(r, buf[len(buf):end])
		buf = buf[:len(buf)+got]
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return buf, err
		}
	}
	return buf, nil
}
