package commandlog

import (
	"encoding/binary"
	"hash/crc64"
	"math"

	"github.com/katakv/katakv"
)

var crcTable = crc64.MakeTable(crc64.ECMA)

// fingerprint returns the checksum that earlier releases stored with a request id, to detect that a client reuses the
// id for a different command. It leaves out the delta of APPEND: that is a size limit from a setting, which may change
// between retries.
func (op *operation) fingerprint() uint64 {
	var buf [64]byte
	b := append(buf[:0], byte(op.kind), byte(op.flags))
	if op.kind != kindAppend {
		b = binary.AppendVarint(b, op.delta)
	}
	b = binary.AppendUvarint(b, uint64(len(op.keys)))
	sum := crc64.Update(0, crcTable, b)
	for _, list := range [][][]byte{op.keys, op.values} {
		// Each length is hashed too, so that "ab", "c" differs from "a", "bc".
		for _, item := range list {
			sum = crc64.Update(sum, crcTable, binary.AppendUvarint(buf[:0], uint64(len(item))))
			sum = crc64.Update(sum, crcTable, item)
		}
	}
	return sum
}

// Fingerprint returns the checksum that earlier releases stored with the request id of a command (request records of
// version 1), so that a retry can still be matched with such a record.
//
// args begin with the name: SET, SETNX, GETSET, MSET, APPEND, INCR, DECR, INCRBY, DECRBY, DEL, UNLINK, KATA SET or KATA
// DEL. A conditional write over HTTP had the fingerprint of KATA SET or KATA DEL. It returns false for any other
// command, and for one that those releases rejected when they parsed it.
//
// Those releases divided a command on keys of several slots first: args must be the fragment for one slot, with keys in
// the client's order.
func Fingerprint(args [][]byte) (uint64, bool) {
	op, ok := parse(args)
	if !ok {
		return 0, false
	}
	return op.fingerprint(), true
}

// parse converts the arguments of a write command into the operation that earlier releases built for it, so that
// [Fingerprint] can hash it as they did. ok is false for a command that they did not accept.
func parse(args [][]byte) (op operation, ok bool) {
	if len(args) < 2 {
		return op, false
	}
	name := lower(args[0])
	// Shift the arguments of a subcommand, so that the key is args[1] as for all other commands.
	if name == "kata" {
		name, args = "kata "+lower(args[1]), args[1:]
	}
	if len(args) < 2 {
		return op, false
	}
	op.keys = args[1:2]
	switch rest := args[2:]; name {
	case "del", "unlink":
		op.kind, op.keys = kindDel, args[1:]
		return op, true
	case "mset":
		return parseMSet(args[1:])
	case "incr", "decr":
		op.kind, op.delta = kindIncrBy, 1
		if name == "decr" {
			op.delta = -1
		}
		return op, len(rest) == 0
	case "incrby", "decrby":
		return op, op.parseDelta(rest, name == "decrby")
	case "kata del":
		op.kind = kindDelIf
		return op, op.parseCondition(rest)
	default:
		return op, len(rest) > 0 && op.parseSet(name, rest)
	}
}

// parseSet sets the kind, value and flags of a legacy operation for a command with one key and one value, such as SET
// or APPEND. rest begins with the value. It reports whether earlier releases accepted the command.
func (op *operation) parseSet(name string, rest [][]byte) bool {
	op.values, rest = rest[:1], rest[1:]
	switch name {
	case "set":
		op.kind = kindSet
		return op.parseOptions(rest)
	case "kata set":
		op.kind = kindSetIf
		return op.parseCondition(rest)
	case "setnx":
		op.kind = kindSetNX
	case "getset":
		op.kind, op.flags = kindSet, flagGet
	case "append":
		op.kind = kindAppend
	default:
		return false
	}
	return len(rest) == 0
}

// parseOptions parses [NX | XX] [GET], the only options of SET in earlier releases, into op.flags. It returns false for
// any other option, and for NX together with XX.
func (op *operation) parseOptions(options [][]byte) bool {
	for _, option := range options {
		switch lower(option) {
		case "nx":
			op.flags |= flagNX
		case "xx":
			op.flags |= flagXX
		case "get":
			op.flags |= flagGet
		default:
			return false
		}
	}
	return op.flags&conditions != flagNX|flagXX
}

// parseCondition parses [IF revision | IF ABSENT | IF PRESENT] of KATA SET or KATA DEL into a legacy operation, whose
// delta holds the revision. KATA DEL has no IF ABSENT. It reports whether the condition is valid.
func (op *operation) parseCondition(words [][]byte) bool {
	if len(words) == 0 {
		return true
	}
	if len(words) != 2 || lower(words[0]) != "if" {
		return false
	}
	switch word := lower(words[1]); {
	case word == "absent" && op.kind == kindSetIf:
		op.flags = flagNX
	case word == "present":
		op.flags = flagXX
	default:
		revision, err := katakv.ParseRevision(word)
		op.flags, op.delta = flagRevision, int64(revision)
		return err == nil
	}
	return true
}

// parseDelta parses the argument of INCRBY, or with negate that of DECRBY, into a legacy operation. It rejects a
// decrement of MinInt64, whose negation overflows.
func (op *operation) parseDelta(rest [][]byte, negate bool) bool {
	if len(rest) != 1 {
		return false
	}
	delta, ok := parseInteger(rest[0])
	op.kind, op.delta = kindIncrBy, delta
	if negate {
		op.delta = -delta
	}
	return ok && (!negate || delta != math.MinInt64)
}

// parseMSet builds the legacy operation for MSET from alternating keys and values.
func parseMSet(pairs [][]byte) (op operation, ok bool) {
	op.kind = kindMSet
	if len(pairs)%2 != 0 {
		return op, false
	}
	for i := 0; i < len(pairs); i += 2 {
		op.keys, op.values = append(op.keys, pairs[i]), append(op.values, pairs[i+1])
	}
	return op, true
}

// lower returns word with ASCII letters in lower case, as names and options are not case-sensitive.
func lower(word []byte) string {
	out := make([]byte, len(word))
	for i, c := range word {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		out[i] = c
	}
	return string(out)
}
