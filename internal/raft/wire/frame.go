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

// Frames are messages that are ready to be written to a connection. They refer to the data of large log entries, which
// a leader would otherwise copy for each follower. The zero value is empty.
type Frames struct {
	own         []byte
	shared      []sharedData
	sharedBytes int
}

// sharedData belongs before a position of Frames.own.
type sharedData struct {
	at   int
	data []byte
}

// Append adds m. A message is one frame, except that a RaftBatch continues in another frame when one has
// softPayloadBytes; each frame can be decoded alone. After an error, which wraps [ErrTooLarge], f is unchanged.
func (f *Frames) Append(m Message) error {
	err := checkCounts(m)
	if err != nil {
		return err
	}
	before := *f
	batch, isBatch := m.(*RaftBatch)
	if isBatch {
		err = f.appendBatch(batch)
	} else {
		start := f.openFrame()
		f.own = Append(f.own, m)
		err = f.closeFrame(start, nil)
	}
	if err != nil {
		*f = before
	}
	return err
}

func (f *Frames) appendBatch(batch *RaftBatch) error {
	for items := batch.Items; ; {
		start := f.openFrame()
		f.own = appendBatchHeader(f.own, batch)
		var tail []byte
		for len(items) > 0 && len(f.own)+len(tail)-start < softPayloadBytes {
			f.own, tail = appendItem(append(f.own, tail...), &items[0])
			items = items[1:]
		}
		err := f.closeFrame(start, tail)
		if err != nil || len(items) == 0 {
			return err
		}
	}
}

// openFrame leaves room for the header of a frame, and returns its position.
func (f *Frames) openFrame() (start int) {
	f.own = append(f.own, make([]byte, FrameHeaderBytes)...)
	return len(f.own) - FrameHeaderBytes
}

// closeFrame adds tail to the frame that begins at start, and fills in its length and checksum.
func (f *Frames) closeFrame(start int, tail []byte) error {
	head := f.own[start+FrameHeaderBytes:]
	length := len(head) + len(tail)
	if length > MaxPayloadBytes {
		return fmt.Errorf("%w: %d bytes, limit %d", ErrTooLarge, length, MaxPayloadBytes)
	}
	binary.LittleEndian.PutUint32(f.own[start:], uint32(length))
	binary.LittleEndian.PutUint32(f.own[start+4:], crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, tail))
	if len(tail) < sharedEntryBytes {
		f.own = append(f.own, tail...)
		return nil
	}
	f.shared = append(f.shared, sharedData{at: len(f.own), data: tail})
	f.sharedBytes += len(tail)
	return nil
}

// Len returns the size of the frames.
func (f *Frames) Len() int { return len(f.own) + f.sharedBytes }

// Write passes the frames to write, in one part or several, and stops at its first error.
func (f *Frames) Write(write func([]byte) error) error {
	from := 0
	for _, s := range f.shared {
		err := write(f.own[from:s.at])
		if err == nil {
			err = write(s.data)
		}
		if err != nil {
			return err
		}
		from = s.at
	}
	if from == len(f.own) {
		return nil
	}
	return write(f.own[from:])
}

// Reset empties f. It keeps its buffer, unless that exceeds keptBytes.
func (f *Frames) Reset(keptBytes int) {
	*f = Frames{own: f.own[:0]}
	if cap(f.own) > keptBytes {
		f.own = nil
	}
}

// AppendFrames appends the [Frames] of m to dst, and returns the longer slice. After an error, dst is unchanged.
func AppendFrames(dst []byte, m Message) ([]byte, error) {
	var f Frames
	err := f.Append(m)
	if err != nil {
		return dst, err
	}
	err = f.Write(func(part []byte) error {
		dst = append(dst, part...)
		return nil
	})
	return dst, err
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
