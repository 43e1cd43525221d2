package segment

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"sort"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/search/block"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// Segment is an immutable index of some documents, which are numbered from zero.
type Segment struct {
	index  *schema.Index
	data   []byte
	blocks *block.Checker // nil on the heap

	summary      summary
	tables       []table
	lists        []Sorted
	dictionaries []Dictionary
	vectors      []Vectors
	hasFailures  bool
}

// Open verifies the checksum of data and the sizes of its sections. Later reads trust data, which must not change.
func Open(ix *schema.Index, data []byte) (*Segment, error) {
	return open(ix, data, crc32.Checksum(checksummed(data), castagnoli), nil)
}

// OpenMapped is [Open] for a mapped file. Later reads verify the blocks that they use once in each epoch, and panic
// with a [block.Mismatch] if one has changed. It calls poll after each chunk that it has read, so that mapped pages can
// be released.
func OpenMapped(ix *schema.Index, data []byte, epoch *block.Epoch, poll func()) (*Segment, error) {
	blocks := block.NewChecker(checksummed(data), epoch, poll)
	return open(ix, data, blocks.Checksum(), blocks)
}

// open returns a segment that reads data in place. It compares checksum, which the caller has computed, with the
// footer, and locates the sections in the order of format.go. It returns [ErrDamaged] if their number or sizes do not
// fit the index definition. blocks verifies later reads of a mapped file, and is nil on the heap.
func open(ix *schema.Index, data []byte, checksum uint32, blocks *block.Checker) (*Segment, error) {
	in, err := newInput(data, checksum, blocks)
	if err != nil {
		return nil, err
	}
	fields := len(ix.Fields)
	s := &Segment{
		index: ix, data: data, blocks: blocks, summary: in.summary(ix),
		tables:       make([]table, sortKeyTable(fields)),
		lists:        make([]Sorted, fieldLists+fields),
		dictionaries: make([]Dictionary, fieldDictionaries+fields),
		vectors:      make([]Vectors, fields),
	}
	for i := range s.tables {
		s.tables[i] = in.table()
		in.check(s.tables[i].len == 0 || s.tables[i].len == s.Len())
	}
	in.check(len(s.tables[recordTable].data) == s.Len()*recordBytes)
	for i := range s.lists {
		s.lists[i] = Sorted{in.section(), blocks}
		in.check(len(s.lists[i].pairs)%pairBytes == 0)
	}
	for i := range s.dictionaries {
		s.dictionaries[i] = Dictionary{lists: in.table(), terms: in.table(), words: i == wordDictionary}
		in.check(s.dictionaries[i].lists.len == s.dictionaries[i].Len())
	}
	for i := range ix.Fields {
		if ix.Fields[i].Type == schema.Vector {
			s.vectors[i] = in.vectors(ix.Fields[i].Vector, s.Len())
		}
	}
	if in.malformed || len(in.ends) > 0 {
		return nil, fmt.Errorf("%w: its sections do not match index %q", ErrDamaged, ix.Name)
	}
	_, s.hasFailures = s.dictionaries[flagDictionary].Search(failedFlag)
	return s, nil
}

// Verify recomputes the checksum of the whole segment, to detect damage to its mapped file since it was opened. It
// calls goOn with the size of each chunk that it has read, and returns [ErrStopped] if goOn returns false.
func (s *Segment) Verify(goOn func(bytes int) bool) error {
	var checksum uint32
	for chunk := range slices.Chunk(checksummed(s.data), verifyBytes) {
		if checksum = crc32.Update(checksum, castagnoli, chunk); !goOn(len(chunk)) {
			return ErrStopped
		}
	}
	return checkFooter(s.data, checksum)
}

// Index returns the definition that the segment was opened with.
func (s *Segment) Index() *schema.Index { return s.index }

// Len returns the number of documents and failures.
func (s *Segment) Len() int { return s.tables[recordTable].len }

// Size returns the size in bytes.
func (s *Segment) Size() int { return len(s.data) }

// Data returns the encoded segment, without verifying it.
func (s *Segment) Data() []byte { return s.data }

// Key returns the key of a document.
func (s *Segment) Key(doc uint32) []byte { return s.tables[keyTable].at(int(doc)) }

// Find returns the number of the document or failure with a key, even if it is deleted. It looks up the key's hash in a
// sorted list, and compares the keys because hashes can collide.
func (s *Segment) Find(key []byte) (doc uint32, ok bool) {
	hashes, hash := s.lists[hashList], xxh3.Hash(key)
	for i := hashes.seekHash(hash); i < hashes.Len() && hashes.Code(i) == hash; i++ {
		if doc := hashes.Doc(i); bytes.Equal(s.Key(doc), key) {
			return doc, true
		}
	}
	return 0, false
}

// OutsideSlots returns the documents whose keys are not in a range of slots, or nil if there are none. After a split,
// both shards share the segment, and each deletes the other's documents.
func (s *Segment) OutsideSlots(r slot.Range) *roaring.Bitmap {
	if s.Len() == 0 || r.Contains(s.summary.slots.First) && r.Contains(s.summary.slots.Last) {
		return nil
	}
	outside := roaring.New()
	for doc := range uint32(s.Len()) {
		if !r.Contains(s.Record(doc).slot) {
			outside.Add(doc)
		}
	}
	return outside
}

// ExpiredBy returns the documents that expire at or before a time in Unix milliseconds, or nil if there are none.
func (s *Segment) ExpiredBy(time int64) *roaring.Bitmap {
	list := s.lists[expiryList]
	if list.Len() == 0 || int64(list.Code(0)) > time {
		return nil
	}
	return s.Select(func(uint64) bool { return true }, list.Between(0, uint64(time)))
}

// NextExpiry returns the earliest expiry after a time, or zero if there is none.
func (s *Segment) NextExpiry(after int64) int64 {
	if later := s.lists[expiryList].Between(uint64(max(after, 0))+1, math.MaxInt64); later.Len() > 0 {
		return int64(later.Code(0))
	}
	return 0
}

// Select returns a bitmap of the documents in some lists of (code, document) pairs whose codes are accepted. It turns a
// range in value order, of numbers, points or expiry times, into a set in document order.
func (s *Segment) Select(accept func(code uint64) bool, lists ...Sorted) *roaring.Bitmap {
	// Pairs are not in document order, so inserting many into a compressed bitmap would be slow. Unless they are few,
	// they are collected in a plain bit array.
	const sparseRatio = 512
	pairs := 0
	for _, list := range lists {
		pairs += list.Len()
	}
	var dense []uint64
	if pairs > s.Len()/sparseRatio {
		dense = make([]uint64, s.Len()/64+1)
	}
	selected := roaring.New()
	for _, list := range lists {
		s.blocks.Check(list.pairs)
		for rest := list.pairs; len(rest) > 0; rest = rest[pairBytes:] {
			switch doc := le.Uint32(rest[8:]); {
			case !accept(le.Uint64(rest)):
			case dense != nil:
				dense[doc/64] |= 1 << (doc % 64)
			default:
				selected.Add(doc)
			}
		}
	}
	if dense != nil {
		return roaring.FromDense(dense, false)
	}
	return selected
}

// Words returns the terms of all TEXT fields.
func (s *Segment) Words() *Dictionary { return &s.dictionaries[wordDictionary] }

// Tags returns the tags of a field.
func (s *Segment) Tags(field int) *Dictionary { return &s.dictionaries[fieldDictionaries+field] }

// Failed returns the keys that could not be indexed.
func (s *Segment) Failed() Postings {
	if s.hasFailures {
		return s.dictionaries[flagDictionary].lookup(failedFlag)
	}
	return Postings{doc: None}
}

// Missing returns the documents that lack an INDEXMISSING field.
func (s *Segment) Missing(field int) Postings {
	return s.dictionaries[flagDictionary].lookup(missingFlag + s.index.Fields[field].Name)
}

// Codes returns the values of a field: each number as its [NumberCode], and each point as its score in package geo.
func (s *Segment) Codes(field int) Sorted { return s.lists[fieldLists+field] }

// HasCode reports whether any code of a document's field is accepted.
func (s *Segment) HasCode(field int, doc uint32, accept func(code uint64) bool) bool {
	for codes := s.tables[codeTable(field)].at(int(doc)); len(codes) > 0; codes = codes[8:] {
		if accept(le.Uint64(codes)) {
			return true
		}
	}
	return false
}

// SortKey returns the sort key of a document's field.
func (s *Segment) SortKey(field int, doc uint32) schema.SortKey {
	switch key := s.tables[sortKeyTable(field)].at(int(doc)); {
	case len(key) == 0:
		return schema.SortKey{}
	case s.index.Fields[field].Type == schema.Numeric:
		return schema.SortKey{Valid: true, Number: math.Float64frombits(le.Uint64(key[1:]))}
	default:
		return schema.SortKey{Valid: true, Text: key[1:]}
	}
}

// Vectors returns the vectors of a field.
func (s *Segment) Vectors(field int) *Vectors { return &s.vectors[field] }

// Vectors maps between documents and the rows of a column. Rows are in document order.
type Vectors struct {
	Column         *vector.Column // nil if there are no rows
	OnePerDocument bool           // row numbers equal document numbers
	documents      []byte
	blocks         *block.Checker
}

// vectors reads the three sections of a VECTOR field: the document of each row, padding, and the column. count is the
// number of documents in the segment. It also detects whether row numbers equal document numbers, which lets queries
// skip the mapping between them.
func (in *input) vectors(spec vector.Spec, count int) Vectors {
	documents, _, data := in.section(), in.section(), in.section()
	if len(documents) == 0 {
		return Vectors{}
	}
	column, err := vector.Open(spec, data, in.blocks)
	in.check(err == nil && 4*column.Rows() == len(documents))
	v := Vectors{column, len(documents) == 4*count, documents, in.blocks}
	for row := uint32(0); v.OnePerDocument && row < uint32(count); row++ {
		v.OnePerDocument = v.Doc(row) == row
	}
	return v
}

// Len returns the number of rows.
func (v *Vectors) Len() int { return len(v.documents) / 4 }

// Doc returns the document of a row.
func (v *Vectors) Doc(row uint32) uint32 {
	doc := v.documents[4*int(row):][:4]
	if !v.blocks.Verified(doc) {
		v.blocks.Check(doc)
	}
	return le.Uint32(doc)
}

// AddRows adds the row numbers of a document's vectors to a bitmap. A document may have none or several, which are
// adjacent.
func (v *Vectors) AddRows(rows *roaring.Bitmap, doc uint32) {
	row, end := doc, uint32(v.Len())
	if !v.OnePerDocument {
		row = uint32(sort.Search(v.Len(), func(i int) bool { return le.Uint32(v.documents[4*i:]) >= doc }))
		// The binary search has read unverified bytes. Its result is right if the elements on both sides of it are
		// intact. This call of Doc verifies the checksum of the first, and the loop below that of the second.
		if row > 0 {
			v.Doc(row - 1)
		}
	}
	for ; row < end && v.Doc(row) == doc; row++ {
		rows.Add(row)
	}
}
