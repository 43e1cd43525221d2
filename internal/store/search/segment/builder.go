package segment

import (
	"cmp"
	"io"
	"math"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// Builder collects documents in memory, and numbers them from zero. It copies what it keeps. Add each key only once.
type Builder struct {
	index *schema.Index

	summary      summary
	tables       []tableBuilder
	lists        [][]pair
	dictionaries []dictionaryBuilder
	vectors      []vectorsBuilder
}

type vectorsBuilder struct {
	documents []byte
	rows      [][]byte
}

// NewBuilder returns an empty builder, which collects analyzed documents in memory for a new segment of a search index.
// A segment has some fixed tables, sorted lists and dictionaries, and then those of each field, so the slices have the
// fixed number plus those for the fields.
func NewBuilder(ix *schema.Index) *Builder {
	fields := len(ix.Fields)
	return &Builder{
		index:        ix,
		tables:       make([]tableBuilder, sortKeyTable(fields)),
		lists:        make([][]pair, fieldLists+fields),
		dictionaries: make([]dictionaryBuilder, fieldDictionaries+fields),
		vectors:      make([]vectorsBuilder, fields),
	}
}

// Len returns the number of documents and failures.
func (b *Builder) Len() int { return b.summary.documents }

// Bytes estimates the heap that the builder uses, so that the indexer can end a batch before it grows too large. The
// factors 8, 16 and 24 are the sizes of an int, a pair and a slice header.
func (b *Builder) Bytes() (n int) {
	for i := range b.tables {
		n += cap(b.tables[i].data) + 8*cap(b.tables[i].starts)
	}
	for _, list := range b.lists {
		n += 16 * cap(list)
	}
	for i := range b.dictionaries {
		n += b.dictionaries[i].bytes()
	}
	for i, v := range b.vectors {
		n += cap(v.documents) + 24*cap(v.rows) + len(v.rows)*b.index.Fields[i].Vector.Bytes()
	}
	return n
}

// Add adds an analyzed document to the segment being built, and returns its document number. Besides the field values,
// it stores what the indexer needs to maintain the entry: a hash of the key for lookups, the fingerprint of the indexed
// values, and the expiry time.
func (b *Builder) Add(d *schema.Document) uint32 {
	doc := uint32(b.Len())
	record := Record{Score: d.Score, Length: d.Length, slot: slot.In(uint8(b.index.Database), d.Key)}
	for i := range d.Values {
		highest := b.dictionaries[wordDictionary].addTokens(doc, i, &b.index.Fields[i], d.Values[i].Tokens)
		record.MaxFrequency = max(record.MaxFrequency, highest)
		b.addValue(doc, i, &d.Values[i])
	}
	b.summary.add(record)
	b.tables[recordTable].extend(doc, record.append(make([]byte, 0, recordBytes))...)
	b.tables[keyTable].extend(doc, d.Key...)
	b.lists[hashList] = push(b.lists[hashList], pair{xxh3.Hash(d.Key), doc})
	b.tables[sourceTable].extend(doc, le.AppendUint64(make([]byte, 0, 8), d.Fingerprint)...)
	if d.ExpireAt > 0 {
		b.tables[sourceTable].extend(doc, le.AppendUint64(make([]byte, 0, 8), uint64(d.ExpireAt))...)
		b.lists[expiryList] = push(b.lists[expiryList], pair{uint64(d.ExpireAt), doc})
	}
	return doc
}

// AddFailure records a key that could not be indexed. It gets a document number, but matches no query. With an empty
// reason it is a placeholder, which [Live.Failures] does not report.
func (b *Builder) AddFailure(key []byte, reason string, expireAt int64) uint32 {
	doc := b.Add(&schema.Document{Key: key, ExpireAt: expireAt})
	b.tables[reasonTable].extend(doc, []byte(reason)...)
	b.dictionaries[flagDictionary].add(failedFlag, occurrence{doc: doc}, 1)
	return doc
}

// addValue adds the tags, numbers, points, vectors and sort key of one field of a document to the segment being built.
// number is the field's position in the schema. The caller adds the words of TEXT fields.
func (b *Builder) addValue(doc uint32, number int, v *schema.Value) {
	field := &b.index.Fields[number]
	if field.IndexMissing && !v.Present {
		b.dictionaries[flagDictionary].add(missingFlag+field.Name, occurrence{doc: doc}, 1)
	}
	for _, tag := range v.Tags {
		b.dictionaries[fieldDictionaries+number].add(tag, occurrence{doc: doc}, 1)
	}
	for _, n := range v.Numbers {
		b.addCode(doc, number, NumberCode(n))
	}
	for _, p := range v.Points {
		b.addCode(doc, number, onMap(p).Score())
	}
	for _, row := range v.Vectors {
		vectors := &b.vectors[number]
		vectors.documents = le.AppendUint32(vectors.documents, doc)
		vectors.rows = append(vectors.rows, slices.Clone(row))
	}
	if v.SortKey.Valid {
		key := v.SortKey.Text
		if field.Type == schema.Numeric {
			key = le.AppendUint64(make([]byte, 0, 8), math.Float64bits(v.SortKey.Number))
		}
		// The leading byte distinguishes an empty text from a missing value.
		b.tables[sortKeyTable(number)].extend(doc, 1)
		b.tables[sortKeyTable(number)].extend(doc, key...)
	}
}

func (b *Builder) addCode(doc uint32, field int, code uint64) {
	b.tables[codeTable(field)].extend(doc, le.AppendUint64(make([]byte, 0, 8), code)...)
	b.lists[fieldLists+field] = push(b.lists[fieldLists+field], pair{code, doc})
}

// maxDoubled is the length up to which push doubles a slice. Beyond it, the unused half would be many MiB.
const maxDoubled = 1 << 16

// push appends like append, but doubles a full slice. Growing by a quarter would copy each element four times.
func push[T any](s []T, elements ...T) []T {
	if len(s)+len(elements) > cap(s) && len(s) <= maxDoubled {
		s = append(make([]T, 0, max(2*len(s), 4)+len(elements)), s...)
	}
	return append(s, elements...)
}

// Segment returns a segment on the heap, without vector graphs. The builder remains usable.
func (b *Builder) Segment() (*Segment, error) {
	out := &output{buf: make([]byte, 0, b.Bytes()/3)} // about the encoded size
	if err := b.write(out); err != nil {
		return nil, err
	}
	return Open(b.index, out.buf)
}

// Encode writes the bytes of [Builder.Segment] to w, without holding them all.
func (b *Builder) Encode(w io.Writer) error {
	return b.write(&output{w: w, goOn: func() bool { return true }})
}

// write encodes the collected documents as a segment, in the order of sections that format.go defines. The lists of
// codes are sorted here, so that queries can find keys, expiry times and ranges by binary search.
func (b *Builder) write(out *output) error {
	out.sectionEnds = make([]byte, 0, 8*(1+len(b.tables)+len(b.lists)+2*len(b.dictionaries)))
	out.entryEnds = make([]uint64, 0, max(b.Len(), len(b.dictionaries[wordDictionary].chains)))
	b.summary.write(out, b.index)
	for i := range b.tables {
		b.tables[i].write(out, b.Len())
	}
	for _, list := range b.lists {
		slices.SortFunc(list, func(a, b pair) int {
			if a.code != b.code {
				return cmp.Compare(a.code, b.code)
			}
			return cmp.Compare(a.doc, b.doc)
		})
		for _, p := range list {
			out.pair(p)
		}
		out.endSection()
	}
	for i := range b.dictionaries {
		b.dictionaries[i].write(out, i == wordDictionary)
	}
	for i, v := range b.vectors {
		if field := &b.index.Fields[i]; field.Type == schema.Vector {
			out.vectors(v.documents, func() error { return vector.Write(out, field.Vector, v.rows) })
		}
	}
	return out.finish()
}
