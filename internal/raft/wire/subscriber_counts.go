package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv"
)

// MaxTopicCounts keeps a SubscriberCounts small enough not to delay the forwarded requests on its connection.
const MaxTopicCounts = 1 << 14

// Topic is what clients subscribe to: the hash of a channel or, if that is zero, a pattern.
type Topic struct {
	Channel uint64
	// Pattern is the pattern, or the name of the channel.
	Pattern string
}

// TopicCount is the number of a node's clients that subscribe to a topic.
type TopicCount struct {
	Topic       Topic
	Subscribers uint32
}

// SubscriberCounts updates the receiver's copy of the sender's subscriber counts.
type SubscriberCounts struct {
	Boot     katakv.BootID
	Sequence uint64
	// Reset starts a new, empty copy. It replaces the old one at the next message with Complete.
	Reset, Complete bool
	Counts          []TopicCount
}

// Class returns ClassBulk.
func (*SubscriberCounts) Class() Class { return ClassBulk }

// SubscriberCountsAck acknowledges the SubscriberCounts with the same fields.
type SubscriberCountsAck struct {
	Boot     katakv.BootID
	Sequence uint64
}

// Class returns ClassControl.
func (*SubscriberCountsAck) Class() Class { return ClassControl }

// appendTo encodes an update of a node's pub/sub subscriber counts:
//
//	boot sequence(uvarints) reset complete(1 B each) count(uvarint)
//	{ channel(uvarint) pattern(uvarint + bytes) subscribers(uvarint) }*
func (m *SubscriberCounts) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindSubscriberCounts)), uint64(m.Boot))
	dst = appendBool(appendBool(binary.AppendUvarint(dst, m.Sequence), m.Reset), m.Complete)
	dst = binary.AppendUvarint(dst, uint64(len(m.Counts)))
	for _, c := range m.Counts {
		dst = appendBytes(binary.AppendUvarint(dst, c.Topic.Channel), []byte(c.Topic.Pattern))
		dst = binary.AppendUvarint(dst, uint64(c.Subscribers))
	}
	return dst
}

// decodeSubscriberCounts decodes an update of another node's pub/sub subscriber counts. Each topic is the hash of a
// channel or the text of a pattern.
func decodeSubscriberCounts(d *decoder) Message {
	m := &SubscriberCounts{Boot: katakv.BootID(d.uvarint()), Sequence: d.uvarint(), Reset: d.bool(), Complete: d.bool()}
	for range d.count(MaxTopicCounts) {
		topic := Topic{Channel: d.uvarint(), Pattern: string(d.bytes(katakv.MaxKeyBytes))}
		m.Counts = append(m.Counts, TopicCount{Topic: topic, Subscribers: d.uint32()})
	}
	return m
}

// appendTo encodes the acknowledgement: boot sequence (uvarints).
func (m *SubscriberCountsAck) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindSubscriberAck)), uint64(m.Boot))
	return binary.AppendUvarint(dst, m.Sequence)
}

func decodeSubscriberCountsAck(d *decoder) Message {
	return &SubscriberCountsAck{Boot: katakv.BootID(d.uvarint()), Sequence: d.uvarint()}
}
