package wire

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/placement"
)

// kind is the first byte of a payload. Numbers never change their meaning and are never reused.
type kind byte

const (
	kindHello              kind = 1
	kindRaftBatch          kind = 2
	kindForward            kind = 3
	kindForwardReply       kind = 4
	kindGossip             kind = 5
	kindMapRequest         kind = 6
	kindMapReply           kind = 7
	kindSnapshotChunk      kind = 8
	kindSnapshotAck        kind = 9
	kindProbe              kind = 10
	kindProbeAnswer        kind = 11
	kindPublication        kind = 12
	kindSubscriptionsAsk   kind = 13
	kindSubscriptions      kind = 14
	kindWrittenRequest     kind = 15
	kindWrittenReports     kind = 16
	kindAccessStatsRequest kind = 17
	kindAccessStatsPage    kind = 18
	kindAccessReport       kind = 19
	kindActivity           kind = 20
	kindSubscriberCounts   kind = 24
	kindSubscriberAck      kind = 25
	kindIndexTransfer      kind = 26
	kindSpoolPage          kind = 27
	kindPublicationProbe   kind = 28
	kindPublicationAck     kind = 29
	kindPublicationsLost   kind = 30
	kindRelayed            kind = 31
	kindNodeStatusRequest  kind = 32
	kindNodeStatus         kind = 33
	kindBootstrapRequest   kind = 34
	kindBootstrapReply     kind = 35
	kindAdminError         kind = 36
	kindJoinRequest        kind = 37
	kindJoinReply          kind = 38
	kindChallenge          kind = 39
	kindLogin              kind = 40
	kindSnapshotQuery      kind = 41
)

// Append appends the payload of m, its kind and its body, to dst and returns the longer slice. It keeps no reference to
// m. It does not check the limits of this package, which receivers do: [AppendFrames] checks them.
func Append(dst []byte, m Message) []byte { return m.appendTo(dst) }

// Decode decodes one payload. If [Aliases] is true of payload, as for a Forward or a SnapshotChunk, the message's byte
// slices may share memory with it; every other message is a copy. It ignores bytes after the last known field, which a
// later version has added. Errors wrap [ErrMalformed].
func Decode(payload []byte) (Message, error) {
	if len(payload) == 0 {
		return nil, malformed("empty")
	}
	if len(payload) > MaxPayloadBytes {
		return nil, malformed("%d bytes exceed the limit of %d", len(payload), MaxPayloadBytes)
	}
	k, d := kind(payload[0]), &decoder{Decoder: codec.Decoder{Data: payload[1:]}}
	decode := decoders[k]
	if decode == nil {
		return nil, malformed("unknown kind %d: a newer version sent it", k)
	}
	m := decode(d)
	if d.Failed {
		return nil, fmt.Errorf("decode %T: %w", m, d.err())
	}
	return m, nil
}

// Aliases reports whether the message decoded from a payload may share its memory, so that the payload must not be
// reused. first is the payload's first byte. Kinds that are not listed as copies are assumed to share memory, which is
// the safe choice.
func Aliases(first byte, length int) bool {
	switch kind(first) {
	case kindRaftBatch:
		return length >= sharedEntryBytes
	case kindGossip, kindMapRequest, kindSnapshotAck, kindHello, kindProbe, kindProbeAnswer:
		return false
	default:
		return true
	}
}

var decoders = [256]func(*decoder) Message{
	kindHello:              decodeHello,
	kindRaftBatch:          decodeBatch,
	kindForward:            decodeForward,
	kindForwardReply:       decodeForwardReply,
	kindGossip:             decodeGossip,
	kindMapRequest:         decodeMapRequest,
	kindMapReply:           decodeMapReply,
	kindSnapshotChunk:      decodeSnapshotChunk,
	kindSnapshotAck:        decodeSnapshotAck,
	kindSnapshotQuery:      func(d *decoder) Message { return &SnapshotQuery{Stream: d.uvarint()} },
	kindProbe:              decodeProbe,
	kindProbeAnswer:        decodeProbeAnswer,
	kindActivity:           decodeActivity,
	kindIndexTransfer:      decodeIndexTransfer,
	kindSpoolPage:          decodeSpoolPage,
	kindPublication:        decodePublication,
	kindPublicationProbe:   func(d *decoder) Message { return decodePublicationProbe(d) },
	kindPublicationAck:     decodePublicationAck,
	kindPublicationsLost:   decodePublicationsLost,
	kindRelayed:            decodeRelayed,
	kindSubscriptionsAsk:   decodeSubscriptionsRequest,
	kindSubscriptions:      decodeSubscriptions,
	kindSubscriberCounts:   decodeSubscriberCounts,
	kindSubscriberAck:      decodeSubscriberCountsAck,
	kindWrittenRequest:     func(d *decoder) Message { return &WrittenRequest{Now: d.bool()} },
	kindWrittenReports:     decodeWrittenReports,
	kindAccessStatsRequest: decodeAccessStatsRequest,
	kindAccessStatsPage:    decodeAccessStatsPage,
	kindAccessReport:       decodeAccessReport,
	kindNodeStatusRequest:  func(*decoder) Message { return &NodeStatusRequest{} },
	kindNodeStatus:         decodeNodeStatus,
	kindBootstrapRequest: func(d *decoder) Message {
		return &BootstrapRequest{
			Node: katakv.NodeID(d.uvarint()), Activate: d.bool(), Map: d.bytes(placement.MaxMapBytes),
		}
	},
	kindBootstrapReply: func(d *decoder) Message { return &BootstrapReply{Error: d.text()} },
	kindAdminError:     func(d *decoder) Message { return &AdminError{Error: d.text()} },
	kindJoinRequest:    decodeJoinRequest,
	kindJoinReply:      decodeJoinReply,
	kindChallenge:      func(d *decoder) Message { return &Challenge{KeyID: d.text(), Required: d.bool()} },
	kindLogin:          decodeLogin,
}
