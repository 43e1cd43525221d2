package command

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
)

// The binary form of a reply, in which nodes answer forwarded requests:
//
//	nil    0
//	OK     1
//	int    2 varint
//	bulk   3 uvarint bytes
//	array  4 uvarint reply*
//	error  5 code(1 B) uvarint message  uvarint slot  uvarint leader
//	revision 6 varint
//	status 7 uvarint word
//	map    8 uvarint reply*
//	set    9 uvarint reply*
//	pairs  10 uvarint reply*
//	nil    11, of an array
//	double 12 uvarint text
//	bool   13 varint, 1 or 0
//	publishing 14 uvarint reply*
//	map of pairs 15 uvarint reply*
//	by protocol 16 2 reply reply
//	spooled 17 3 bulk int int

const (
	// MaxReplyDepth limits how deeply arrays are nested, because decoding is recursive. JSON.RESP returns the 128
	// levels of a document, a transaction adds one, and scripts put them into tables of their own.
	MaxReplyDepth = 144

	// maxMessageBytes limits the message of an error; a longer one is cut when it is encoded.
	maxMessageBytes = 4 << 10

	// maxReplyElements limits an array. A shard returns fewer: it counts over 8 bytes for each element, and limits a
	// reply to the size of the largest value.
	maxReplyElements = katakv.MaxValueBytes / 8

	// firstArrayCapacity limits the elements for which memory is allocated before they are decoded, so that a wrong
	// count in a damaged message cannot exhaust the memory.
	firstArrayCapacity = 64
	// arrayGrowth is the factor by which that capacity grows once it is full, up to the announced count.
	arrayGrowth = 8
)

// AppendReply appends the binary form of r to dst and returns the extended slice, which does not alias r.
// Errors get their public codes, as in stored replies.
func AppendReply(dst []byte, r *Reply) []byte { return appendReply(dst, r, 0, false) }

// AppendReplyWithSubcodes is [AppendReply] for a message to another node, in which errors keep their subcodes.
func AppendReplyWithSubcodes(dst []byte, r *Reply) []byte { return appendReply(dst, r, 0, true) }

// appendReply appends the binary form in which a node answers a forwarded request. depth is the number of arrays around
// r. Unless subcodes is set, an error's internal subcode is replaced by its public code.
func appendReply(dst []byte, r *Reply, depth int, subcodes bool) []byte {
	checkEncodable(depth <= MaxReplyDepth, "nested too deeply")
	dst = append(dst, byte(r.Kind))
	switch r.Kind {
	case ReplyNil, ReplyOK, ReplyNilArray:
	case ReplyInt, ReplyRevision, ReplyBool:
		dst = binary.AppendVarint(dst, r.Int)
	case ReplyBulk, ReplyStatus, ReplyDouble:
		dst = AppendBytes(dst, r.Bulk)
	case ReplyArray, ReplyMap, ReplySet, ReplyPairs, ReplyPublishing, ReplyPairMap, ReplyByProtocol, ReplySpooled:
		dst = binary.AppendUvarint(dst, uint64(len(r.Array)))
		for i := range r.Array {
			dst = appendReply(dst, &r.Array[i], depth+1, subcodes)
		}
	case ReplyError:
		checkEncodable(r.Err != nil, "an error without an error")
		message := r.Err.Message
		if len(message) > maxMessageBytes {
			message = message[:maxMessageBytes]
		}
		code := r.Err.Code
		if !subcodes {
			code = subcode.Public(code)
		}
		dst = append(dst, byte(code))
		dst = binary.AppendUvarint(dst, uint64(len(message)))
		dst = append(dst, message...)
		dst = binary.AppendUvarint(dst, uint64(r.Err.Slot))
		dst = binary.AppendUvarint(dst, uint64(r.Err.Leader))
	default:
		checkEncodable(false, fmt.Sprintf("kind %d", r.Kind))
	}
	return dst
}

// DecodeReply decodes one reply from the start of data and returns the bytes after it. The reply aliases data. Errors
// wrap [ErrMalformed].
func DecodeReply(data []byte) (r Reply, rest []byte, err error) {
	rest, err = decodeReply(&r, data, 0)
	if err != nil {
		return Reply{}, nil, err
	}
	return r, rest, nil
}

// decodeReply decodes one reply of another node from the start of data into r, which then aliases data. It returns the
// bytes after the reply. depth is the number of arrays around it.
func decodeReply(r *Reply, data []byte, depth int) (rest []byte, err error) {
	if len(data) == 0 {
		return nil, Malformed("reply of 0 bytes")
	}
	r.Kind = ReplyKind(data[0])
	data = data[1:]
	ok := true
	switch r.Kind {
	case ReplyNil, ReplyOK, ReplyNilArray:
	case ReplyInt, ReplyRevision, ReplyBool:
		r.Int, data, ok = takeVarint(data)
	case ReplyBulk, ReplyStatus, ReplyDouble:
		r.Bulk, data, ok = TakeBytes(data, len(data))
	case ReplyArray, ReplyMap, ReplySet, ReplyPairs, ReplyPublishing, ReplyPairMap, ReplyByProtocol, ReplySpooled:
		return decodeArray(r, data, depth)
	case ReplyError:
		return decodeError(r, data)
	default:
		return nil, Malformed("reply of kind %d", r.Kind)
	}
	if !ok {
		return nil, Malformed("truncated reply of kind %d", r.Kind)
	}
	return data, nil
}

// decodeArray decodes the elements of an array-like reply of another node into r, and returns the bytes after them. The
// data may be corrupt: the depth is limited to bound the recursion, and memory grows with the elements actually decoded
// instead of the announced count.
func decodeArray(r *Reply, data []byte, depth int) ([]byte, error) {
	if depth == MaxReplyDepth {
		return nil, Malformed("reply nested deeper than %d", MaxReplyDepth)
	}
	n, data, ok := TakeUvarint(data)
	if !ok || n > maxReplyElements || n > uint64(len(data)) || r.Kind == ReplyByProtocol && n != 2 ||
		r.Kind == ReplySpooled && n != spooledFields {
		return nil, Malformed("number of array elements")
	}
	r.Array = make([]Reply, 0, min(n, firstArrayCapacity))
	for range n {
		var element Reply
		var err error
		if data, err = decodeReply(&element, data, depth+1); err != nil {
			return nil, err
		}
		if size := len(r.Array); size == cap(r.Array) { // append would copy a long array five times over
			r.Array = append(make([]Reply, 0, min(arrayGrowth*size, int(n))), r.Array...)
		}
		r.Array = append(r.Array, element)
	}
	return data, nil
}

// decodeError decodes an error reply of another node into r, and returns the bytes after it. Slot and leader are always
// encoded, whatever the error.
func decodeError(r *Reply, data []byte) ([]byte, error) {
	if len(data) == 0 {
		return nil, Malformed("error without a code")
	}
	code := katakv.Code(data[0])
	if !subcode.Valid(code) {
		return nil, Malformed("error code %d", uint8(code))
	}
	message, data, ok := TakeBytes(data[1:], maxMessageBytes)
	if !ok {
		return nil, Malformed("error message")
	}
	slot, data, ok := TakeUvarint(data)
	if !ok || slot >= katakv.SlotCount {
		return nil, Malformed("error slot")
	}
	leader, data, ok := TakeUvarint(data)
	if !ok {
		return nil, Malformed("error leader")
	}
	r.Err = &katakv.Error{Message: string(message), Slot: katakv.Slot(slot), Leader: katakv.NodeID(leader)}
	// A stored reply has only the public code, so the subcode is recovered from the message.
	r.Err.Code = subcode.FromMessage(code, r.Err.Message)
	return data, nil
}
