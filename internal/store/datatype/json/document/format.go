package document

import (
	"bytes"
	"encoding/binary"
	"iter"
	"strconv"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// The stored formats. Numbers are uvarints unless a width is given; those are big-endian.
//
//	head         text, or:  0  last page ID  text with references
//	reference    1  'a', 'o' or 's'  decimal ID of the root page
//	page name    'p'  ID(8 B)
//	leaf         0  { element or member  ',' }, or:  0  chunk of an escaped string
//	inner page   height(1 B)  { ID  count }
//	bucket name  'x'  ID of the object's root page(8 B)  number(4 B)
//	bucket       0xff  { hash of the quoted name(4 B)  position(4 B) }
//
// Canonical text has no control characters, so the marks are unambiguous. A root page keeps its ID, so a change within
// a large value does not change the text that refers to it.
const (
	pagedHead, referenceMark, bucketMark = 0, 1, 0xff

	// referenceKinds has the letters for value.String, value.Array and value.Object.
	referenceKinds = "sao"
	// maxHeight is far above the height of any tree; a higher page is damaged.
	maxHeight = 32
)

// sizes determines how documents are divided. Readers do not depend on it. It is a variable so that tests can build
// tall trees from small documents.
var sizes = struct {
	// head is the longest document without subkeys, and inline the longest value within a page, in bytes.
	head, inline int
	// leaf is the capacity of a leaf in bytes, and links that of an inner page.
	leaf, links int
}{head: 4 << 10, inline: 1 << 10, leaf: 2 << 10, links: 64}

// pageID numbers the pages of a document from 1.
type pageID uint64

// subkeyName identifies a subkey of a document. If bucket is 0, that is the page with this ID. Otherwise it is bucket
// number bucket-1 in the index of the object with this root page.
type subkeyName struct {
	page   pageID
	bucket int
}

// encode returns the name under which a page or index bucket of a JSON document is stored: 'p' and the page ID, or 'x',
// the ID of the object's root page and the bucket field.
func (n subkeyName) encode() []byte {
	name := binary.BigEndian.AppendUint64(append(make([]byte, 0, 16), 'p'), uint64(n.page))
	if n.bucket == 0 {
		return name
	}
	name[0] = 'x'
	return binary.BigEndian.AppendUint32(name, uint32(n.bucket))
}

// reference stands for a non-empty string, array or object that is stored in pages.
type reference struct {
	kind value.Kind
	root pageID
}

func (r reference) append(dst []byte) []byte {
	return strconv.AppendUint(append(dst, referenceMark, referenceKinds[r.kind-value.String]), uint64(r.root), 10)
}

func isReference(text []byte) bool { return len(text) > 0 && text[0] == referenceMark }

// cutReference splits stored JSON text around its first reference, the placeholder for a large value that is stored in
// pages. A reference is referenceMark, a letter for the kind, and the decimal ID of the root page. Malformed references
// are not detected here: they name a page that does not exist, which fails when it is read.
func cutReference(text []byte) (before []byte, r reference, after []byte, found bool) {
	at := bytes.IndexByte(text, referenceMark)
	if at < 0 {
		return text, r, nil, false
	}
	r.kind, after = value.String, text[at+1:]
	if len(after) > 0 {
		r.kind += value.Kind(max(bytes.IndexByte([]byte(referenceKinds), after[0]), 0))
		for after = after[1:]; len(after) > 0 && after[0]-'0' <= 9; after = after[1:] {
			r.root = 10*r.root + pageID(after[0]-'0')
		}
	}
	return text[:at], r, after, true
}

// references yields the references in stored JSON text: the placeholders for large values that are stored in pages.
func references(text []byte) iter.Seq[reference] {
	return func(yield func(reference) bool) {
		_, r, rest, found := cutReference(text)
		for found && yield(r) {
			_, r, rest, found = cutReference(rest)
		}
	}
}

// textBytes returns how many bytes a stored text adds to the length of the whole JSON document. The content of a
// referenced value is counted in its own pages, so a reference adds only the delimiters: two quotes for a string, and
// one bracket for a container. The comma after the last entry in the container's leaves accounts for the other bracket.
func textBytes(text []byte) (n int) {
	for {
		before, r, after, found := cutReference(text)
		if n += len(before); !found {
			return n
		}
		if n, text = n+1, after; r.kind == value.String {
			n++
		}
	}
}

// subkeyTextBytes returns what a stored subkey adds to the length of the document. Only leaves, which begin with the
// height 0, add anything.
func subkeyTextBytes(data []byte) int {
	if len(data) == 0 || data[0] != 0 {
		return 0
	}
	return textBytes(data[1:])
}

// appendOpening appends the opening quote or bracket.
func appendOpening(dst []byte, kind value.Kind) []byte { return append(dst, `"[{`[kind-value.String]) }

// appendClosing appends the closing quote, or replaces the comma after the last entry by the closing bracket.
func appendClosing(dst []byte, kind value.Kind) []byte {
	if kind != value.String && dst[len(dst)-1] == ',' {
		dst = dst[:len(dst)-1]
	}
	return append(dst, `"]}`[kind-value.String])
}
