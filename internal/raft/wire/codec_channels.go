package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv"
)

// Publication is a message that a client has published, for the subscribers on another node.
type Publication struct {
	Kind          byte // see package channels
	Channel, Data []byte
	Position      StreamPosition
}

// Class returns ClassBulk.
func (*Publication) Class() Class { return ClassBulk }

// SubscriptionsRequest asks what a node's clients subscribe to: the given names, or all names that match a pattern.
type SubscriptionsRequest struct {
	ID      uint64
	Kind    byte
	Pattern []byte
	Names   [][]byte
}

// Class returns ClassBulk.
func (*SubscriptionsRequest) Class() Class { return ClassBulk }

// Subscriptions answers a SubscriptionsRequest: names, each with its number of subscribers.
type Subscriptions struct {
	ID     uint64
	Names  [][]byte
	Counts []uint64
}

// Class returns ClassBulk.
func (*Subscriptions) Class() Class { return ClassBulk }

// MaxSubscriptionBytes bounds the names of one answer, counting eight more bytes for each, so that the answer fits into
// a frame.
const MaxSubscriptionBytes = 32 << 20

// A Publication is
//
//	kind of name(1 B) channel data (uvarint + bytes) [position]
func (m *Publication) appendTo(dst []byte) []byte {
	dst = append(dst, byte(kindPublication), m.Kind)
	dst = appendBytes(appendBytes(dst, m.Channel), m.Data)
	if m.Position == (StreamPosition{}) {
		return dst
	}
	return m.Position.appendTo(dst)
}

func decodePublication(d *decoder) Message {
	m := &Publication{Kind: d.byte(), Channel: d.bytes(katakv.MaxKeyBytes), Data: d.bytes(katakv.MaxValueBytes)}
	if len(d.Data) > 0 {
		m.Position = decodeStreamPosition(d)
	}
	return m
}

// appendTo encodes a request for a node's pub/sub subscriptions:
//
//	id(uvarint) kind of name(1 B) pattern count(uvarint) name*
func (m *SubscriptionsRequest) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindSubscriptionsAsk)), m.ID)
	dst = appendBytes(append(dst, m.Kind), m.Pattern)
	dst = binary.AppendUvarint(dst, uint64(len(m.Names)))
	for _, name := range m.Names {
		dst = appendBytes(dst, name)
	}
	return dst
}

// decodeSubscriptionsRequest decodes another node's query for this node's pub/sub subscriptions.
func decodeSubscriptionsRequest(d *decoder) Message {
	m := &SubscriptionsRequest{ID: d.uvarint(), Kind: d.byte(), Pattern: d.bytes(katakv.MaxValueBytes)}
	for range d.count(katakv.MaxCommandArgs) {
		m.Names = append(m.Names, d.bytes(katakv.MaxValueBytes))
	}
	return m
}

// appendTo encodes the names that a node's clients subscribe to, with their subscriber counts:
//
//	id count(uvarints) { name(uvarint + bytes) subscribers(uvarint) }*
func (m *Subscriptions) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindSubscriptions)), m.ID)
	dst = binary.AppendUvarint(dst, uint64(len(m.Names)))
	for i, name := range m.Names {
		dst = binary.AppendUvarint(appendBytes(dst, name), m.Counts[i])
	}
	return dst
}

// decodeSubscriptions decodes a node's answer with its pub/sub subscriptions. The count is bounded by
// MaxSubscriptionBytes, toward which each name counts at least eight bytes.
func decodeSubscriptions(d *decoder) Message {
	m := &Subscriptions{ID: d.uvarint()}
	for range d.count(MaxSubscriptionBytes / 8) {
		m.Names = append(m.Names, d.bytes(katakv.MaxValueBytes))
		m.Counts = append(m.Counts, d.uvarint())
	}
	return m
}
