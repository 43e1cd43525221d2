package rdb

import (
	"encoding/binary"
	"math"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// DocumentModule is the name under which RedisJSON and valkey-json save a JSON document. Every known encoding is
// decoded to a [Value] of version 3, whose only element is the text. The text is not validated.
const DocumentModule = "ReJSON-RL"

// The encoding versions of a document.
const (
	documentTree    = 0 // RedisJSON 1: module values for each node
	documentIndexed = 2 // the text, followed by an obsolete search index
	documentText    = 3
	documentCBOR    = 4 // Redis 8.8: one string
)

// maxDocumentDepth bounds the recursion of the decoders. The store applies its own, lower limit to their output.
const maxDocumentDepth = 1024

// NewDocument returns the complete Encoder of a JSON text.
func NewDocument(text []byte) *Encoder { return new(Encoder).Document(text) }

// Document encodes a whole JSON document.
func (e *Encoder) Document(text []byte) *Encoder { return e.Module(DocumentModule, documentText, text) }

// HoldsDocument reports whether the first bytes of a DUMP payload announce a JSON document.
func HoldsDocument(payload []byte) bool {
	if len(payload) == 0 || payload[0] != formModule {
		return false
	}
	_, module := TypeOf(payload)
	return module == DocumentModule
}

// HoldsBinaryDocument reports whether a payload announces a document in an encoding that is newer than plain text.
func HoldsBinaryDocument(payload []byte) bool {
	if !HoldsDocument(payload) {
		return false
	}
	_, version := (&decoder{data: payload[1:]}).moduleID()
	return version > documentText
}

// document reads a JSON document that RedisJSON or valkey-json has saved, from after the module id through the end
// mark. It converts every known encoding version to JSON text. An unknown encoding is skipped and returns an error, so
// that the rest of a file stays readable.
func (d *decoder) document(version int) (Value, *katakv.Error) {
	var text []byte
	known := true
	switch version {
	case documentTree:
		text = d.appendNode(nil, 0)
	case documentIndexed, documentText:
		text = d.expect(moduleText).text()
	case documentCBOR:
		cbor := cborDecoder{decoder{data: d.expect(moduleText).textUpTo(math.MaxInt32), maxBytes: d.maxBytes}}
		text = cbor.appendItem(nil, 0)
		known = !cbor.failed && len(cbor.data) == 0
	default:
		known = false
	}
	// Saved here and restored below, because skipModuleValue clears d.tooLong.
	tooLong := d.tooLong || d.isLong(text)
	if version == documentText {
		d.expect(moduleEnd)
	} else {
		d.skipModuleValue()
	}
	if d.tooLong = tooLong; !known && !tooLong && !d.failed {
		return Value{}, katakv.Errorf(katakv.CodeUnsupported, "cannot decode this JSON document (encoding version "+
			"%d): run 'katakv import' against the running Redis, which reads it with JSON.GET", version)
	}
	return Value{Type: ModuleType, Module: DocumentModule, ModuleVersion: documentText, Elements: [][]byte{text}}, nil
}

// expect reads the tag that precedes each value of a module, and fails the decoder unless it is kind. It returns d, so
// that the call that reads the value can be chained.
func (d *decoder) expect(kind uint64) *decoder {
	if d.integer() != kind {
		d.failed = true
	}
	return d
}

// The kinds of nodes in a documentTree.
const (
	nodeNull = 1 << iota
	nodeString
	nodeFloat
	nodeInteger
	nodeBoolean
	nodeObject
	nodeArray
	nodeMember
)

// appendNode reads one node of a document that RedisJSON 1 has saved as a tree, with all its children, and appends it
// to out as JSON text. depth is the current nesting. Redis writes a type tag before each value of a module, which the
// calls of expect consume.
func (d *decoder) appendNode(out []byte, depth int) []byte {
	switch kind := d.expect(moduleUnsigned).integer(); kind {
	case nodeNull:
		return append(out, "null"...)
	case nodeString:
		return appendQuoted(out, d.expect(moduleText).text())
	case nodeFloat:
		return d.appendFloat(out, floatOf(d.expect(moduleDouble).number(8, binary.LittleEndian), 8), value.Float64)
	case nodeInteger: // Redis also announces signed numbers as unsigned
		return strconv.AppendInt(out, int64(d.expect(moduleUnsigned).integer()), 10)
	case nodeBoolean:
		return strconv.AppendBool(out, string(d.expect(moduleText).text()) == "1")
	case nodeArray:
		return d.appendContainer(out, "[]", d.expect(moduleUnsigned).count(), depth, d.appendNode)
	case nodeObject:
		members := d.expect(moduleUnsigned).count()
		return d.appendContainer(out, "{}", members, depth, func(out []byte, depth int) []byte {
			name := d.expect(moduleUnsigned).expect(nodeMember).expect(moduleText).text()
			return d.appendNode(append(appendQuoted(out, name), ':'), depth)
		})
	}
	d.failed = true
	return out
}

// appendContainer appends a JSON array or object: n comma-separated items, each decoded by item, between the two
// characters of brackets. It fails the decoder at maxDocumentDepth, which bounds the recursion. It stops early once the
// text exceeds d.maxBytes, since the document is rejected then.
func (d *decoder) appendContainer(
	out []byte, brackets string, n uint64, depth int, item func(out []byte, depth int) []byte,
) []byte {
	d.failed = d.failed || depth == maxDocumentDepth
	out = append(out, brackets[0])
	for i := uint64(0); i < n && !d.failed && !d.isLong(out); i++ {
		if i > 0 {
			out = append(out, ',')
		}
		out = item(out, depth+1)
	}
	return append(out, brackets[1])
}

func appendQuoted(out, text []byte) []byte { return append(out, value.Quote(text)...) }

// appendFloat appends f as a JSON number, with the digits that its stored precision p needs, as Redis's JSON.GET does.
// It fails the decoder for NaN and infinities, which JSON lacks.
func (d *decoder) appendFloat(out []byte, f float64, p value.Precision) []byte {
	switch {
	case math.IsNaN(f) || math.IsInf(f, 0):
		d.failed = true
		return out
	case f != math.Trunc(f) || p == value.Float32:
		// Whole numbers in a 16-bit floating-point format skip this rounding: it would turn 65504 into 65500.
		f = p.Shortest(f)
	}
	return value.AppendFloat(out, f)
}
