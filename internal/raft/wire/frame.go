package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// A frame is a payload that travels:
//
//	+-----------------+------------------+---------------------+
//	| length (u32 LE) | CRC32C (u32 LE)  | payload             |
//	| of the payload  | of the payload   | kind(1 B) and body  |
//	+-----------------+------------------+---------------------+

// FrameHeaderBytes is the size of the header before a payload.
const FrameHeaderBytes = 8

// ErrTooLarge is wrapped by errors about messages that no receiver would accept.
var ErrTooLarge = errors.New("message too large")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// AppendFrames appends m to dst as frames that can be written to a connection, and returns the longer slice. A message
// is one frame, except that a RaftBatch continues in another frame when one has softPayloadBytes; each frame can be
// decoded alone. If it returns an error, which wraps [ErrTooLarge], it returns dst unchanged.
func AppendFrames(dst []byte, m Message) ([]byte, error) {
	before := len(dst)
	if err := checkCounts(m); err != nil {
		return dst, err
	}
	batch, ok := m.(*RaftBatch)
	if !ok {
		start := len(dst)
		dst = Append(append(dst, make([]byte, FrameHeaderBytes)...), m)
		if err := closeFrame(dst, start); err != nil {
			return dst[:before], err
		}
		return dst, nil
	}
	for items := batch.Items; ; {
		start := len(dst)
		dst = appendBatchHeader(append(dst, make([]byte, FrameHeaderBytes)...), batch)
		for len(items) > 0 && len(dst)-start < softPayloadBytes {
			dst = appendItem(dst, &items[0])
			items = items[1:]
		}
		if err := closeFrame(dst, start); err != nil {
			return dst[:before], err
		}
		if len(items) == 0 {
			return dst, nil
		}
	}
}

// AtLeast returns a lower bound of the size of m's frames, at much less cost than encoding m. It counts only reply
// values and log entries, which make messages large. A send queue uses it to refuse a message that cannot fit before
// encoding it.
func AtLeast(m Message) int {
	n := FrameHeaderBytes
	switch m := m.(type) {
	case *ForwardReply:
		n += valueBytes(m.Replies)
	case *RaftBatch:
		for i := range m.Items {
			for _, e := range m.Items[i].Message.GetEntries() {
				n += len(e.GetData())
			}
		}
	}
	return n
}

func valueBytes(replies []command.Reply) (n int) {
	for i := range replies {
		n += len(replies[i].Bulk) + valueBytes(replies[i].Array)
	}
	return n
}

// checkCounts returns an error if m exceeds a limit that its receiver checks besides the frame's size: the number of
// operations or replies, or the size of a cluster map. Sending m would make the receiver close the connection. A
// RaftBatch is never too long, because it is divided into frames.
func checkCounts(m Message) error {
	count, limit := 0, 0
	switch m := m.(type) {
	case *Forward:
		count, limit = len(m.Operations), MaxForwardOperations
	case *ForwardReply:
		count, limit = len(m.Replies), MaxForwardOperations
	case *MapReply:
		count, limit = len(m.Map), placement.MaxMapBytes
	}
	if count > limit {
		return fmt.Errorf("%w: %T of %d, limit %d", ErrTooLarge, m, count, limit)
	}
	return nil
}

// closeFrame fills in the length and checksum of the frame that begins at start and ends with dst. The caller has
// reserved the header's bytes before the payload.
func closeFrame(dst []byte, start int) error {
	payload := dst[start+FrameHeaderBytes:]
	if len(payload) > MaxPayloadBytes {
		return fmt.Errorf("%w: %d bytes, limit %d", ErrTooLarge, len(payload), MaxPayloadBytes)
	}
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(payload)))
	binary.LittleEndian.PutUint32(dst[start+4:], crc32.Checksum(payload, castagnoli))
	return nil
}

// FrameHeader is the decoded header of a frame.
type FrameHeader struct {
	Length   int // of the payload, in bytes
	Checksum uint32
}

// ParseFrameHeader decodes the header before a payload. It refuses an empty payload and one longer than limit bytes,
// before anything is allocated for it.
func ParseFrameHeader(data [FrameHeaderBytes]byte, limit int) (FrameHeader, error) {
	h := FrameHeader{
		Length:   int(binary.LittleEndian.Uint32(data[:4])),
		Checksum: binary.LittleEndian.Uint32(data[4:]),
	}
	if h.Length < 1 || h.Length > limit {
		return FrameHeader{}, malformed("frame of %d bytes, want 1 to %d", h.Length, limit)
	}
	return h, nil
}

// Check returns an error if the payload's checksum does not match.
func (h FrameHeader) Check(payload []byte) error {
	if sum := crc32.Checksum(payload, castagnoli); sum != h.Checksum {
		return malformed("checksum %08x of a frame of %d bytes, want %08x", sum, len(payload), h.Checksum)
	}
	return nil
}
