package rdb

import (
	"encoding/binary"

	"github.com/katakv/katakv"
)

// What DUMP returns is a value as in Redis's RDB files, with a trailer. Numbers are little endian, but for lengths:
//
//	+-------------------+--------------------+-------------+-----------------------------+
//	| form: 0, a string | length, and string | RDB version | CRC-64 of all before it     |
//	| 1 B               |                    | u16         | u64                         |
//	+-------------------+--------------------+-------------+-----------------------------+
//
//	length  00|6 bits   01|14 bits   0x80 u32   0x81 u64   (big endian)
//	        0xc0 i8, 0xc1 i16, 0xc2 i32                    the string is that number in decimal
//	        0xc3 length, length, bytes                     compressed and original length, and LZF
//
// forms.go has the other forms. Source: rdb.c, cluster.c and crc64.c of Redis 7.2.
const (
	// dumpVersion is that of the first Redis that reads all that is written here but for laterVersions: 4.0.
	dumpVersion  = 8
	trailerBytes = 10

	// MaxOverhead is the largest size of the payload of a string, without the string in it.
	MaxOverhead = 1 + 9 + trailerBytes
)

// laterVersions are those of the first Redis that reads a form: 5.0, 7.0, 7.2, 7.4, 8.6 and 8.8. Redis refuses versions
// above its own.
var laterVersions = map[byte]uint16{
	formStream: 9, formStream2: 10, formStream3: 11, formExpiringHash: 12, formStream4: 13, formStream5: 14,
}

var (
	errPayload = katakv.Errorf(katakv.CodeInvalid, "DUMP payload version or checksum are wrong")
	errFormat  = katakv.Errorf(katakv.CodeInvalid, "Bad data format")
	errTooLong = katakv.Errorf(katakv.CodeTooLarge, "string exceeds maximum allowed size")
)

// Seal appends the trailer to a value with its form: an RDB version and the checksum.
func Seal(value []byte, version uint16) []byte {
	value = binary.LittleEndian.AppendUint16(value, version)
	return binary.LittleEndian.AppendUint64(value, checksum(value))
}

// unseal checks the trailer of a payload, and returns what precedes it, and the RDB version.
func unseal(payload []byte) (data []byte, version uint16, err *katakv.Error) {
	end := len(payload) - trailerBytes
	if end < 0 || binary.LittleEndian.Uint64(payload[end+2:]) != checksum(payload[:end+2]) {
		return nil, 0, errPayload
	}
	return payload[:end], binary.LittleEndian.Uint16(payload[end:]), nil
}

// Parse decodes what DUMP returned. The result may alias payload. No string may be longer than maxBytes. Parse accepts
// every RDB version, because later versions use new numbers for new forms. The value may decompress to as much as one
// in an RDB file.
func Parse(payload []byte, maxBytes int) (Value, *katakv.Error) {
	return parse(payload, decoder{maxBytes: maxBytes, maxUnpacked: maxUnpackedBytes})
}

// ParseUpTo is Parse for payloads from clients. It refuses one that decompresses to more than [katakv.MaxValueBytes],
// or has more than maxElements elements; zero means no limit. A field and its value count as two, and so do a member
// and its score.
func ParseUpTo(payload []byte, maxBytes, maxElements int) (Value, *katakv.Error) {
	return parse(payload, decoder{maxBytes: maxBytes, maxUnpacked: katakv.MaxValueBytes, maxElements: maxElements})
}

// parse verifies the checksum of a DUMP payload and decodes its value, within the limits that are set in d. Unlike the
// reader of a file, it rejects a stream that it could decode only in part.
func parse(payload []byte, d decoder) (v Value, err *katakv.Error) {
	data, version, err := unseal(payload)
	if err != nil {
		return v, err
	}
	if len(data) == 0 {
		return v, errFormat
	}
	d.data = data[1:]
	v, err = d.value(data[0], version)
	if err == nil && len(d.data) > 0 {
		return v, errFormat // Redis ignores trailing bytes, but they may be elements that a wrong count left out
	}
	if err == nil && v.Lost != "" {
		return v, d.unsupported("stream with " + v.Lost)
	}
	return v, err
}

// maxEmptyBytes is more than the payload of a collection without elements has, in any form.
const maxEmptyBytes = 40

// HoldsNothing reports whether a payload is that of a collection without elements, which [Parse] refuses as RESTORE
// does. Valkey 9 makes one when it copies a hash whose fields have all expired.
func HoldsNothing(payload []byte) bool {
	if len(payload) <= trailerBytes || len(payload) > maxEmptyBytes || payload[0] == StringForm {
		return false
	}
	data, version, err := unseal(payload)
	if err != nil {
		return false
	}
	d := decoder{data: data[1:], maxBytes: maxEmptyBytes, maxUnpacked: maxEmptyBytes}
	form, err := d.formOf(data[0], version)
	return err == nil && len(form.read(&d)) == 0 && !d.failed && !d.tooLong && len(d.data) == 0
}

// TypeOf returns the type that the first bytes of a DUMP payload announce, and the name of a module's type. It neither
// decodes nor verifies the payload, so that callers can cheaply choose how to handle it. An unknown type byte counts as
// a module's type without a name.
func TypeOf(payload []byte) (t Type, module string) {
	switch {
	case len(payload) == 0:
	case payload[0] == StringForm:
		return String, ""
	case HoldsStream(payload):
		return StreamType, ""
	case forms[payload[0]].read != nil:
		return forms[payload[0]].of, ""
	case payload[0] == formModule:
		module, _ = (&decoder{data: payload[1:]}).moduleID()
	}
	return ModuleType, module
}
