package layout

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/commandlog"
	"github.com/katakv/katakv/internal/store/engine"
)

// A remembered request is the value under a 'd' key:
//
//	+---------+---------------+--------------+-------+-------------+--------------+
//	| version | until ms, u64 | made ms, u64 | index | fingerprint | reply        |
//	| 1 B     | 8 B           | 8 B          | 8 B   | 8 B         | see command  |
//	+---------+---------------+--------------+-------+-------------+--------------+
//
// Numbers are big endian. The times are by the shard's clock ([Stamp.Clock]): the entry at index executed the request
// at made, and it is remembered while the clock is below until. The fingerprint is a CRC-64 of the command. In version
// 1 it was computed from another form of the command, see package commandlog.
//
// An 'e' key holds the slot, until and the request id, so that requests to forget are found in order of time. Its value
// is a uvarint: the bytes that both keys and the remembered request take, which are part of Meta.Remembered.
const (
	requestVersion     = 2
	RequestHeaderBytes = 33
)

// RequestID identifies a remembered request: its id is unique within a slot of a database.
type RequestID struct {
	Database uint8
	Slot     katakv.Slot
	ID       []byte
}

// Key returns the engine key of the request.
func (r RequestID) Key() []byte {
	return append(AppendSlotKey(nil, PrefixRequest, r.Database, r.Slot), r.ID...)
}

// ForgetKey returns the engine key that schedules the request's deletion.
func (r RequestID) ForgetKey(until int64) []byte {
	key := binary.BigEndian.AppendUint64(AppendSlotKey(nil, PrefixForget, r.Database, r.Slot), uint64(until))
	return append(key, r.ID...)
}

// SplitForgetKey decodes the result of [RequestID.ForgetKey]: which remembered request is to be deleted, and at what
// time of the shard's clock. These keys let the shard find expired request ids in order of time. The returned id
// aliases key.
func SplitForgetKey(key []byte) (r RequestID, until int64, err error) {
	head := SlotKeyBytes
	// Databases other than 0 have the capital prefix, and their number after the slot.
	if len(key) > SlotKeyBytes && key[0] != PrefixForget {
		r.Database = key[SlotKeyBytes]
		head++
	}
	if len(key) <= head+8 || len(key) > head+8+katakv.MaxRequestIDBytes {
		return r, 0, fmt.Errorf("malformed request expiry key %x", key)
	}
	r.Slot, r.ID = SlotOf(key), key[head+8:]
	return r, int64(binary.BigEndian.Uint64(key[head:])), nil
}

// Cost returns the bytes that both keys of the request and a value of the given size take.
func (r RequestID) Cost(valueBytes int) int64 {
	keyBytes := SlotKeyBytes + min(int(r.Database), 1) + len(r.ID)
	return int64(2*keyBytes + 8 + valueBytes)
}

// EncodeCost returns the value of an 'e' key.
func EncodeCost(cost int64) []byte { return binary.AppendUvarint(nil, uint64(cost)) }

// DecodeCost decodes the value of an 'e' key: how many bytes the remembered request takes.
func DecodeCost(value []byte) (int64, error) {
	n, size := binary.Uvarint(value)
	if size <= 0 || size != len(value) || n > katakv.MaxRememberedBytes {
		return 0, fmt.Errorf("corrupt request record: invalid size %x", value)
	}
	return int64(n), nil
}

// Request is a decoded remembered request.
type Request struct {
	version     byte
	Until, Made int64
	Index       katakv.Index
	Fingerprint uint64
	Reply       command.Reply // aliases the encoded form
}

// EncodeRequest encodes a remembered request in the newest version. The shard stores it under the request id, and
// answers a retry with its reply instead of executing the command again.
func EncodeRequest(r *Request) []byte {
	data := make([]byte, RequestHeaderBytes, RequestHeaderBytes+16)
	data[0] = requestVersion
	binary.BigEndian.PutUint64(data[1:], uint64(r.Until))
	binary.BigEndian.PutUint64(data[9:], uint64(r.Made))
	binary.BigEndian.PutUint64(data[17:], uint64(r.Index))
	binary.BigEndian.PutUint64(data[25:], r.Fingerprint)
	return command.AppendReply(data, &r.Reply)
}

// DecodeRequest decodes a remembered request: the stored reply with which a shard answers a retry of the same request
// id. The reply aliases data. Records of a [Sequence] share the key space of request ids. Such a record is validated,
// and returned as a request without a fingerprint, so that its id counts as used for another command.
func DecodeRequest(data []byte) (Request, error) {
	if IsSequence(data) {
		s := DecodeSequence(data)
		return Request{version: sequenceVersion, Until: s.Until}, s.EachReply(func(SlotReply) {})
	}
	if len(data) < RequestHeaderBytes {
		return Request{}, fmt.Errorf("corrupt request record: truncated header in %d bytes", len(data))
	}
	if data[0] == 0 || data[0] > requestVersion {
		return Request{}, fmt.Errorf("remembered request of version %d: unknown format; upgrade KataKV", data[0])
	}
	r := Request{
		version:     data[0],
		Until:       int64(binary.BigEndian.Uint64(data[1:])),
		Made:        int64(binary.BigEndian.Uint64(data[9:])),
		Index:       katakv.Index(binary.BigEndian.Uint64(data[17:])),
		Fingerprint: binary.BigEndian.Uint64(data[25:]),
	}
	var rest []byte
	var err error
	if r.Reply, rest, err = command.DecodeReply(data[RequestHeaderBytes:]); err != nil {
		return Request{}, fmt.Errorf("reply of a remembered request: %w", err)
	}
	if len(rest) != 0 {
		return Request{}, fmt.Errorf("corrupt request record: %d trailing bytes", len(rest))
	}
	if r.version == 1 && r.Reply.Kind == command.ReplyArray && len(r.Reply.Array) == 2 {
		r.Reply.Array[1].Kind = command.ReplyRevision // version 1 stored a conditional write's revision as an integer
	}
	return r, nil
}

// IsOf reports whether the request was the same command as op.
func (r *Request) IsOf(op *command.Operation) bool {
	if r.RolledBack() {
		return txn.DigestOf(op) == r.Fingerprint
	}
	if r.version == 1 {
		sum, ok := commandlog.Fingerprint(op.Args)
		return ok && sum == r.Fingerprint
	}
	return Fingerprint(op) == r.Fingerprint
}

// RolledBack reports whether the request was a transaction that was rolled back. Its fingerprint is then a
// [txn.Digest].
func (r *Request) RolledBack() bool { return rollback.Is(r.Reply.Err) }

// YieldsTo reports whether a request with a [txn.Digest], which may be zero, can take over the request id. A rollback
// answers only the attempts of its own request, and leaves the id unused for others.
func (r *Request) YieldsTo(digest uint64) bool { return r.RolledBack() && r.Fingerprint != digest }

// Fingerprint returns a checksum of the command, to detect that a client uses one request id for different commands. It
// is 0 for ids that nodes generate, which are unique.
func Fingerprint(op *command.Operation) uint64 {
	if op.Idempotent != nil && op.Idempotent.FromNode() {
		return 0
	}
	sum := crc64.Update(0, CRCTable, []byte(op.Spec.FullName()))
	var buf [binary.MaxVarintLen64]byte
	for _, arg := range txn.IdentityArgs(op) {
		// The length keeps the arguments "ab", "c" distinct from "a", "bc".
		sum = crc64.Update(sum, CRCTable, binary.AppendUvarint(buf[:0], uint64(len(arg))))
		sum = crc64.Update(sum, CRCTable, arg)
	}
	return sum
}

// RememberedIn returns how many bytes the remembered requests (the replies stored for retries) of some slots take.
// Splits and recovery use it to recompute [Meta.Remembered]. It scans only the requests' small expiry keys, whose
// values hold the sizes, in database 0 and then in the other databases.
func RememberedIn(r engine.Reader, slots slot.Range) (int64, error) {
	total := int64(0)
	count := func(_, value []byte) error {
		cost, err := DecodeCost(value)
		total += cost
		return err
	}
	for _, prefix := range []byte{PrefixForget, PrefixForget - Capital} {
		if err := ScanAll(r, SlotSpan(prefix, slots), count); err != nil {
			return 0, fmt.Errorf("count the remembered requests of slots %v: %w", slots, err)
		}
	}
	return total, nil
}
