package kv

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"

	"github.com/katakv/katakv"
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
	requestHeaderBytes = 33
)

// requestID identifies a remembered request: its id is unique within a slot of a database.
type requestID struct {
	database uint8
	slot     katakv.Slot
	id       []byte
}

func (r requestID) key() []byte {
	return append(appendSlotKey(nil, prefixRequest, r.database, r.slot), r.id...)
}

func (r requestID) forgetKey(until int64) []byte {
	key := binary.BigEndian.AppendUint64(appendSlotKey(nil, prefixForget, r.database, r.slot), uint64(until))
	return append(key, r.id...)
}

// splitForgetKey decodes an 'e' key. The returned id aliases it.
func splitForgetKey(key []byte) (r requestID, until int64, err error) {
	head := slotKeyBytes
	if len(key) > slotKeyBytes && key[0] != prefixForget {
		r.database = key[slotKeyBytes]
		head++
	}
	if len(key) <= head+8 || len(key) > head+8+katakv.MaxRequestIDBytes {
		return r, 0, fmt.Errorf("key %x is not one of a request to forget", key)
	}
	r.slot, r.id = slotOf(key), key[head+8:]
	return r, int64(binary.BigEndian.Uint64(key[head:])), nil
}

// decodeCost decodes the value of an 'e' key: how many bytes the remembered request takes.
func decodeCost(value []byte) (int64, error) {
	n, size := binary.Uvarint(value)
	if size <= 0 || size != len(value) || n > katakv.MaxRememberedBytes {
		return 0, fmt.Errorf("size of a remembered request: %x", value)
	}
	return int64(n), nil
}

// request is a decoded remembered request.
type request struct {
	version     byte
	until, made int64
	index       katakv.Index
	fingerprint uint64
	reply       command.Reply // aliases the encoded form
}

func encodeRequest(r *request) []byte {
	data := make([]byte, requestHeaderBytes, requestHeaderBytes+16)
	data[0] = requestVersion
	binary.BigEndian.PutUint64(data[1:], uint64(r.until))
	binary.BigEndian.PutUint64(data[9:], uint64(r.made))
	binary.BigEndian.PutUint64(data[17:], uint64(r.index))
	binary.BigEndian.PutUint64(data[25:], r.fingerprint)
	return command.AppendReply(data, &r.reply)
}

func decodeRequest(data []byte) (request, error) {
	if len(data) < requestHeaderBytes {
		return request{}, fmt.Errorf("remembered request of %d bytes, shorter than its header", len(data))
	}
	if data[0] == 0 || data[0] > requestVersion {
		return request{}, fmt.Errorf("remembered request of version %d: a newer version wrote it", data[0])
	}
	r := request{
		version:     data[0],
		until:       int64(binary.BigEndian.Uint64(data[1:])),
		made:        int64(binary.BigEndian.Uint64(data[9:])),
		index:       katakv.Index(binary.BigEndian.Uint64(data[17:])),
		fingerprint: binary.BigEndian.Uint64(data[25:]),
	}
	var rest []byte
	var err error
	if r.reply, rest, err = command.DecodeReply(data[requestHeaderBytes:]); err != nil {
		return request{}, fmt.Errorf("reply of a remembered request: %w", err)
	}
	if len(rest) != 0 {
		return request{}, fmt.Errorf("remembered request with %d bytes too many", len(rest))
	}
	if r.version == 1 && r.reply.Kind == command.ReplyArray && len(r.reply.Array) == 2 {
		r.reply.Array[1].Kind = command.ReplyRevision // conditional writes answered it as a number
	}
	return r, nil
}

// isOf reports whether the request was the same command as op.
func (r *request) isOf(op *command.Operation) bool {
	if r.version == 1 {
		sum, ok := commandlog.Fingerprint(op.Args)
		return ok && sum == r.fingerprint
	}
	return commandFingerprint(op) == r.fingerprint
}

// commandFingerprint returns a checksum of the command, to detect that a client uses one request id for different commands. It
// is 0 for ids that nodes make up, which are unique.
func commandFingerprint(op *command.Operation) uint64 {
	if op.Once != nil && op.Once.FromNode() {
		return 0
	}
	sum := crc64.Update(0, CRCTable, []byte(op.Spec.FullName()))
	var room [binary.MaxVarintLen64]byte
	for _, arg := range txn.Identity(op) {
		sum = crc64.Update(sum, CRCTable, binary.AppendUvarint(room[:0], uint64(len(arg))))
		sum = crc64.Update(sum, CRCTable, arg)
	}
	return sum
}

// rememberedIn returns how many bytes the remembered requests of some slots take.
func rememberedIn(r engine.Reader, slots slot.Range) (int64, error) {
	total := int64(0)
	count := func(_, value []byte) error {
		cost, err := decodeCost(value)
		total += cost
		return err
	}
	for _, prefix := range []byte{prefixForget, prefixForget - capital} {
		if err := scanAll(r, slotSpan(prefix, slots), count); err != nil {
			return 0, fmt.Errorf("count the remembered requests of slots %v: %w", slots, err)
		}
	}
	return total, nil
}
