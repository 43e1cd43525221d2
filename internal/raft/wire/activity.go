package wire

import "encoding/binary"

// Activity is a query about a node's client activity, or the response with the same ID. Package activity defines the
// body.
type Activity struct {
	ID       uint64
	Response bool
	Body     []byte
}

// Class returns ClassBulk.
func (*Activity) Class() Class { return ClassBulk }

// An Activity is
//
//	id(uvarint) response(1 B) body(uvarint + bytes)
func (m *Activity) appendTo(dst []byte) []byte { return m.appendAs(dst, kindActivity) }

func (m *Activity) appendAs(dst []byte, k kind) []byte {
	dst = binary.AppendUvarint(append(dst, byte(k)), m.ID)
	return appendBytes(appendBool(dst, m.Response), m.Body)
}

func decodeActivity(d *decoder) Message { return readActivity(d) }

func readActivity(d *decoder) *Activity {
	return &Activity{ID: d.uvarint(), Response: d.bool(), Body: d.bytes(MaxPayloadBytes)}
}
