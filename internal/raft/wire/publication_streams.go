package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv"
)

// MaxLostChannels bounds the channels that a PublicationsLost names.
const MaxLostChannels = 1 << 12

// StreamPosition identifies a publication of a node. Each boot numbers its publications from 1.
type StreamPosition struct {
	Boot     katakv.BootID
	Sequence uint64
}

// PublicationProbe asks which of the sender's publications have arrived.
type PublicationProbe struct {
	// Next is the position of the sender's next publication.
	Next StreamPosition
	// Round counts the sender's retransmissions to this receiver.
	Round uint64
}

// Class returns ClassBulk.
func (*PublicationProbe) Class() Class { return ClassBulk }

// PublicationAck answers a PublicationProbe.
type PublicationAck struct {
	Probe PublicationProbe
	// Expected is the sequence number of the first publication that has not arrived.
	Expected uint64
	// Next is the position of the answering node's own next publication.
	Next StreamPosition
}

// Class returns ClassBulk.
func (*PublicationAck) Class() Class { return ClassBulk }

// PublicationsLost says that the publications before Next cannot be retransmitted.
type PublicationsLost struct {
	Next StreamPosition
	// Channels are those of the lost publications; empty: unknown.
	Channels []ChannelName
}

// ChannelName identifies a channel or shard channel.
type ChannelName struct {
	Kind byte // see package channels
	Name string
}

// Class returns ClassBulk.
func (*PublicationsLost) Class() Class { return ClassBulk }

// Relayed carries a pub/sub message through a third node, between two that cannot reach each other.
type Relayed struct {
	// To is set on the way to the relay, and From on the way from it. The other one is zero.
	From, To katakv.NodeID
	// Payload is the result of [Append].
	Payload []byte
}

// Class returns ClassBulk.
func (*Relayed) Class() Class { return ClassBulk }

// appendTo encodes a position: boot sequence (uvarints).
func (p StreamPosition) appendTo(dst []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.Boot)), p.Sequence)
}

func decodeStreamPosition(d *decoder) StreamPosition {
	return StreamPosition{Boot: katakv.BootID(d.uvarint()), Sequence: d.uvarint()}
}

// appendTo encodes a probe: next(position) round(uvarint).
func (m *PublicationProbe) appendTo(dst []byte) []byte {
	return m.appendFields(append(dst, byte(kindPublicationProbe)))
}

func (m *PublicationProbe) appendFields(dst []byte) []byte {
	return binary.AppendUvarint(m.Next.appendTo(dst), m.Round)
}

func decodePublicationProbe(d *decoder) *PublicationProbe {
	return &PublicationProbe{Next: decodeStreamPosition(d), Round: d.uvarint()}
}

// appendTo encodes an acknowledgment: the probe's fields, expected(uvarint) next(position).
func (m *PublicationAck) appendTo(dst []byte) []byte {
	dst = m.Probe.appendFields(append(dst, byte(kindPublicationAck)))
	return m.Next.appendTo(binary.AppendUvarint(dst, m.Expected))
}

func decodePublicationAck(d *decoder) Message {
	return &PublicationAck{Probe: *decodePublicationProbe(d), Expected: d.uvarint(), Next: decodeStreamPosition(d)}
}

// appendTo encodes a notice of loss:
//
//	next(position) count(uvarint) { kind of name(1 B) channel(uvarint + bytes) }*
func (m *PublicationsLost) appendTo(dst []byte) []byte {
	dst = m.Next.appendTo(append(dst, byte(kindPublicationsLost)))
	dst = binary.AppendUvarint(dst, uint64(len(m.Channels)))
	for _, c := range m.Channels {
		dst = appendBytes(append(dst, c.Kind), []byte(c.Name))
	}
	return dst
}

func decodePublicationsLost(d *decoder) Message {
	m := &PublicationsLost{Next: decodeStreamPosition(d)}
	for range d.count(MaxLostChannels) {
		m.Channels = append(m.Channels, ChannelName{Kind: d.byte(), Name: string(d.bytes(katakv.MaxKeyBytes))})
	}
	return m
}

// appendTo encodes a relayed message: from to (uvarints) payload(uvarint + bytes).
func (m *Relayed) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindRelayed)), uint64(m.From))
	return appendBytes(binary.AppendUvarint(dst, uint64(m.To)), m.Payload)
}

func decodeRelayed(d *decoder) Message {
	return &Relayed{From: katakv.NodeID(d.uvarint()), To: katakv.NodeID(d.uvarint()), Payload: d.bytes(MaxPayloadBytes)}
}
