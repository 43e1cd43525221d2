package rdb

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
)

// form is one RDB encoding of a collection type.
type form struct {
	of Type
	// read decodes all elements: those of a list or a set, each field of a hash and its value, each member
	// of a sorted set and its score.
	read func(d *decoder) [][]byte
	// expires means that read returns a third element after each field and value of a hash: the field's expiry time as
	// decimal text, in milliseconds since 1970; 0 means never.
	expires bool
}

// StringForm is the first byte of a payload that holds a string.
const StringForm = 0

// The forms of collections: Redis calls these numbers RDB types.
const (
	formList               = 1
	formSet                = 2
	formSortedSetText      = 3 // scores are text
	formHash               = 4
	formSortedSet          = 5
	formListZiplist        = 10
	formSetIntset          = 11
	formSortedSetZiplist   = 12
	formHashZiplist        = 13
	formListZiplists       = 14
	formModule             = 7
	formHashZipmap         = 9 // up to Redis 2.4
	formHashListpack       = 16
	formSortedSetListpack  = 17
	formListListpacks      = 18
	formSetListpack        = 20
	formExpiringHash       = 24
	formExpiringHashPacked = 25

	// From firstDivergentForm on, Redis and Valkey use the same numbers for different forms. What Valkey writes has
	// versions from valkeyVersion on.
	firstDivergentForm = 22
	valkeyVersion      = 80
	// valkeyExpiringHash is a hash with fields that expire, of Valkey 9.0.
	valkeyExpiringHash = 22
)

var forms = map[byte]form{
	formList:               {of: List, read: texts(1)},
	formSet:                {of: Set, read: texts(1)},
	formSortedSetText:      {of: SortedSet, read: scored((*decoder).scoreText)},
	formHash:               {of: Hash, read: texts(2)},
	formSortedSet:          {of: SortedSet, read: scored((*decoder).score)},
	formListZiplist:        {of: List, read: packed((*packedDecoder).ziplist)},
	formSetIntset:          {of: Set, read: packed((*packedDecoder).intset)},
	formSortedSetZiplist:   {of: SortedSet, read: packed((*packedDecoder).ziplist)},
	formHashZiplist:        {of: Hash, read: packed((*packedDecoder).ziplist)},
	formListZiplists:       {of: List, read: nodes(false)},
	formHashZipmap:         {of: Hash, read: packed((*packedDecoder).zipmap)},
	formHashListpack:       {of: Hash, read: packed((*packedDecoder).listpack)},
	formSortedSetListpack:  {of: SortedSet, read: packed((*packedDecoder).listpack)},
	formListListpacks:      {of: List, read: nodes(true)},
	formSetListpack:        {of: Set, read: packed((*packedDecoder).listpack)},
	formExpiringHash:       {of: Hash, read: expiringFields, expires: true},
	formExpiringHashPacked: {of: Hash, read: expiringListpack, expires: true},
	formTemplateListpack:   {of: Hash, read: templatedListpack},
	formTemplateValues:     {of: Hash, read: templatedValues},

	formInlineTemplateListpack: {of: Hash, read: inlineTemplateListpack},
	formInlineTemplateValues:   {of: Hash, read: inlineTemplateValues},
}

// unreadForms names what else a payload can hold.
var unreadForms = map[byte]string{
	6: "value of a module", formArray: "value of the array type",
}

// formOf returns the collection type and the read function for an RDB type byte, or an error if the type is unsupported
// or invalid. It needs the RDB version, because Redis and Valkey assign the numbers from firstDivergentForm on
// differently, and only the version shows which of them wrote the data.
func (d *decoder) formOf(number byte, version uint16) (form, *katakv.Error) {
	divergent := number >= firstDivergentForm && version >= valkeyVersion
	known, ok := forms[number]
	switch {
	case divergent && number == valkeyExpiringHash:
		return form{of: Hash, read: fieldsOfValkey, expires: true}, nil
	case ok && !divergent:
		return known, nil
	case unreadForms[number] != "" && !divergent:
		return form{}, d.unsupported(unreadForms[number])
	case number >= firstDivergentForm:
		return form{}, d.unsupported(fmt.Sprintf("value of type %d of RDB version %d", number, version))
	}
	return form{}, errFormat
}

func (d *decoder) unsupported(what string) *katakv.Error {
	holder := "payload"
	if d.source != nil {
		holder = "file"
	}
	return katakv.Errorf(katakv.CodeUnsupported, "the %s holds a %s, which is not supported", holder, what)
}

func (d *decoder) isLong(text []byte) bool { return len(text) > d.maxBytes }

// value decodes one value of any type, from a DUMP payload or an RDB file. number is its RDB type byte, and version the
// RDB version, which distinguishes Redis's type numbers from Valkey's. It returns an error if the value is unsupported,
// malformed, an empty collection, or over the decoder's limits.
func (d *decoder) value(number byte, version uint16) (v Value, err *katakv.Error) {
	wrong, streamVersion := false, streamVersions[number]
	switch {
	case number == StringForm:
		v.Text = d.text()
	case number == formModule:
		if v, err = d.moduleValue(); err != nil {
			return v, err
		}
	case streamVersion > 0 && (number < firstDivergentForm || version < valkeyVersion):
		v.Type = StreamType
		v.Stream, v.Lost = d.stream(streamVersion)
	default:
		form, err := d.formOf(number, version)
		if err != nil {
			return v, err
		}
		v.Type, v.Elements = form.of, form.read(d)
		// Elements that come from a packed string, such as a listpack, have not been checked against maxBytes yet.
		d.tooLong = d.tooLong || slices.ContainsFunc(v.Elements, d.isLong)
		wrong = len(v.Elements) == 0 || form.expires && !v.extractFieldExpiries() ||
			len(v.Elements)%elementsPerItem[v.Type] != 0
	}
	switch {
	// The limits come first: exceeding one can also make the value look malformed.
	case d.tooMany:
		return v, katakv.Errorf(katakv.CodeTooLarge, "the payload holds more than %d elements: write them with "+
			"several commands, as katakv import does", d.maxElements)
	case d.tooLong:
		return v, errTooLong
	case d.failed || wrong:
		return v, errFormat
	}
	return v, nil
}

// texts returns the reader for an RDB collection that is stored as a count followed by that many items of n strings
// each, such as a hash's fields and values. If a large value is read in chunks, the reader stops at the end of a chunk,
// and its next call continues with the remaining items.
func texts(n uint64) func(d *decoder) [][]byte {
	return func(d *decoder) (elements [][]byte) {
		for d.beginItems(n); d.nextItem(); {
			for range n {
				elements = append(elements, d.text())
			}
		}
		return elements
	}
}

// scored returns the reader for a sorted set that is stored as a count followed by members, each with its score. score
// decodes one score to text: old encodings store it as text, newer ones as a binary double.
func scored(score func(d *decoder) []byte) func(d *decoder) [][]byte {
	return func(d *decoder) (elements [][]byte) {
		for d.beginItems(2); d.nextItem(); {
			member := d.text()
			d.countElements(1)
			elements = append(elements, member, score(d))
		}
		return elements
	}
}

// scoreText reads the score of a sorted set's member as old versions of Redis wrote it: a length byte and decimal text.
// The lengths 253 to 255 stand for NaN and the infinities.
func (d *decoder) scoreText() []byte {
	switch n := d.number(1, binary.BigEndian); n {
	case 253:
		return []byte("nan")
	case 254:
		return []byte("inf")
	case 255:
		return []byte("-inf")
	default:
		return d.take(n)
	}
}

func (d *decoder) score() []byte {
	return strconv.AppendFloat(nil, math.Float64frombits(d.number(8, binary.LittleEndian)), 'g', -1, 64)
}

// packed returns the reader for a collection that Redis stores as one RDB string with all elements in it, such as a
// listpack, ziplist or intset. read decodes the contents of that string.
func packed(read func(d *packedDecoder) [][]byte) func(d *decoder) [][]byte {
	return func(d *decoder) [][]byte {
		// maxBytes limits each element, not the string that holds them all.
		text := d.textUpTo(math.MaxInt32)
		if d.tooLong {
			return nil
		}
		// The inner decoder continues the count of elements, so that the limit applies to the whole value.
		p := packedDecoder{decoder{data: text, elements: d.elements, maxElements: d.maxElements}}
		elements := read(&p)
		d.failed, d.tooMany, d.elements = d.failed || p.failed, d.tooMany || p.tooMany, p.elements
		return elements
	}
}

// nodes returns the reader for a Redis quicklist, a list stored as a series of nodes. If marked is false, each node is
// a ziplist. Otherwise each begins with its kind: 1 for a single plain element, 2 for a listpack.
func nodes(marked bool) func(d *decoder) [][]byte {
	return func(d *decoder) (elements [][]byte) {
		for d.beginItems(1); d.nextItem(); {
			read := (*packedDecoder).ziplist
			if marked {
				switch kind, _ := d.length(); kind {
				case 1:
					elements = append(elements, d.text())
					continue
				case 2:
					read = (*packedDecoder).listpack
				default:
					d.failed = true
				}
			}
			if d.failed {
				break
			}
			elements = append(elements, packed(read)(d)...)
		}
		return elements
	}
}

// expiringFields reads a hash with expiring fields in Redis's plain encoding, and returns (field, value, expiry time)
// triples. The earliest time comes first. Each field's time is then stored as its distance from that plus one, since 0
// means never.
func expiringFields(d *decoder) (elements [][]byte) {
	// A later chunk of a large hash has items left, and reuses the time that the first chunk has read.
	if d.items.left == 0 {
		d.items.firstExpiry = d.number(8, binary.LittleEndian)
	}
	for d.beginItems(2); d.nextItem(); {
		at, special := d.length()
		if at != 0 {
			at += d.items.firstExpiry - 1
		}
		field, value := d.text(), d.text()
		if d.failed = d.failed || special != 0; d.failed {
			break
		}
		elements = append(elements, field, value, strconv.AppendUint(nil, at, 10))
	}
	return elements
}

// expiringListpack reads a listpack of (field, value, expiry time) triples. It skips the earliest expiry time, which
// precedes the listpack.
func expiringListpack(d *decoder) [][]byte {
	d.take(8)
	return packed((*packedDecoder).listpack)(d)
}

// fieldsOfValkey reads Valkey's encoding of a hash with expiring fields, and returns (field, value, expiry time)
// triples. Valkey writes -1 for never.
func fieldsOfValkey(d *decoder) (elements [][]byte) {
	for d.beginItems(2); d.nextItem(); {
		field, value := d.text(), d.text()
		at := int64(d.number(8, binary.LittleEndian))
		if d.failed {
			break
		}
		switch at {
		case -1:
			at = 0
		case 0:
			at = 1 // expired long ago, but 0 would mean never
		}
		elements = append(elements, field, value, strconv.AppendInt(nil, at, 10))
	}
	return elements
}
