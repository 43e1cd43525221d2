package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv/internal/store/command"
)

// SpoolPage is a page of a [command.Spooled] reply, or without Data the request for it. A request at the end of the
// reply releases the reply, and gets no response.
type SpoolPage struct {
	ID     command.SpoolID
	Offset uint64
	Data   []byte
}

// Class returns ClassBulk.
func (*SpoolPage) Class() Class { return ClassBulk }

// A SpoolPage is
//
//	id(uvarint) offset(uvarint) data(uvarint + bytes)
func (m *SpoolPage) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindSpoolPage)), uint64(m.ID))
	return appendBytes(binary.AppendUvarint(dst, m.Offset), m.Data)
}

func decodeSpoolPage(d *decoder) Message {
	return &SpoolPage{ID: command.SpoolID(d.uvarint()), Offset: d.uvarint(), Data: d.bytes(MaxPayloadBytes)}
}
