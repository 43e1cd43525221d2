package segment

import (
	"encoding/binary"
	"math"
	"slices"
	"sort"

	"github.com/katakv/katakv/internal/store/search/block"
)

// A posting list has the documents of one term in ascending order. Integers without a width are uvarints.
//
//	list        postings | skip ... | posting ...
//	skip        last document of the previous block u32 | offset from the first posting u32
//	posting     document - previous document | for words only: payload size | payload
//	payload     weighted frequency | occurrence ...
//	occurrence  (position - previous position) << 1 | for a new field, which sets the low bit: field
//
// Each block except the first has a skip. The previous document, position and field start at zero.
const (
	blockPostings = 32
	skipBytes     = 8
)

// Postings is a cursor over a posting list, including deleted documents. It starts on the first document.
type Postings struct {
	data, skips   []byte
	len, consumed int // postings
	payload, next int // offsets in data: of the current payload, and of the next posting
	verified      int // offset in data up to which the rest of the list is verified
	blocks        *block.Checker
	doc           uint32
	words         bool
}

// reset points the cursor at the first document in the posting list of a dictionary's term. It verifies only the blocks
// of the list's header; the rest is verified as it is read.
func (p *Postings) reset(d *Dictionary, term int) {
	list := d.lists.data[d.lists.offset(term):d.lists.offset(term+1)]
	count, start := uvarint(list, 0)
	verified := d.lists.blocks.Check(list[:start])
	// Each block of postings except the first has a skip entry.
	end := start + int(count-1)/blockPostings*skipBytes
	*p = Postings{data: list[end:], skips: list[start:end], len: int(count), blocks: d.lists.blocks, words: d.words}
	p.verified = verified - end
	p.Next()
}

// uvarint decodes the number at an offset, and returns the offset after it. Unlike binary.Uvarint, it trusts the data.
func uvarint(data []byte, at int) (value uint32, next int) {
	for shift := 0; ; shift += 7 {
		b := data[at]
		at++
		value |= uint32(b&0x7f) << (shift & 31)
		if b < 0x80 {
			return value, at
		}
	}
}

// Len returns the length of the whole list.
func (p *Postings) Len() int { return p.len }

// Doc returns the current document, or [None] at the end.
func (p *Postings) Doc() uint32 { return p.doc }

// Next decodes the next posting, and returns its document, or [None] at the end. Checksums are verified lazily, as the
// cursor passes the verified part, so that a search that skips most of a long list does not read it all.
func (p *Postings) Next() uint32 {
	if p.consumed == p.len {
		p.doc = None
		return None
	}
	delta, at := uvarint(p.data, p.next)
	var size uint32
	if p.words {
		size, at = uvarint(p.data, at)
	}
	end := at + int(size)
	if end > p.verified {
		p.verified = p.next + p.blocks.Check(p.data[p.next:end])
	}
	p.payload, p.next = at, end
	p.consumed++
	p.doc += delta
	return p.doc
}

// Advance moves to the first document that is at least target, and returns it, or [None]. It never moves back. If the
// next posting is not enough, an exponential search of the skip entries finds the last block that ends before target,
// and decoding resumes after that block.
func (p *Postings) Advance(target uint32) uint32 {
	if p.doc >= target || p.Next() >= target {
		return p.doc
	}
	endsBefore := func(block int) bool {
		return block*skipBytes < len(p.skips) && le.Uint32(p.skips[block*skipBytes:]) < target
	}
	if block := p.consumed / blockPostings; endsBefore(block) {
		step := 1
		for ; endsBefore(block + step); step *= 2 {
			block += step
		}
		block += sort.Search(step-1, func(i int) bool { return !endsBefore(block + 1 + i) })
		skip := p.skips[block*skipBytes:][:skipBytes]
		// Only the skip entry that is used needs verifying: damage in the others can only have shortened the jump.
		p.blocks.Check(skip)
		p.doc, p.next, p.consumed = le.Uint32(skip), int(le.Uint32(skip[4:])), (block+1)*blockPostings
	}
	for p.doc < target {
		p.Next()
	}
	return p.doc
}

// Frequency returns the weighted frequency of the term in all fields of the current document. That of a tag is 1.
func (p *Postings) Frequency() uint32 {
	if !p.words {
		return 1
	}
	frequency, _ := uvarint(p.data, p.payload)
	return frequency
}

// AppendPositions appends the word positions at which the term occurs in the current document, restricted to some
// fields. Nil stands for all fields. Tags have no positions.
func (p *Postings) AppendPositions(positions []uint32, fields []int) []uint32 {
	if !p.words {
		return positions
	}
	var position, step, field uint32
	wanted := fields == nil || slices.Contains(fields, 0)
	// The payload begins with the frequency, which is skipped. Each occurrence is a position delta, whose low bit says
	// that a new field number follows. The first field is 0 unless stated.
	for _, at := uvarint(p.data, p.payload); at < p.next; {
		if step, at = uvarint(p.data, at); step&1 != 0 {
			field, at = uvarint(p.data, at)
			wanted = fields == nil || slices.Contains(fields, int(field))
		}
		if position += step >> 1; wanted {
			positions = append(positions, position)
		}
	}
	return positions
}

// postingsWriter encodes one list at a time.
type postingsWriter struct {
	data, skips []byte
	len         int
	last        uint32
}

// add appends a posting for a document, which must be greater than the previous one, as a delta. Every blockPostings
// postings it adds a skip entry for [Postings.Advance]. The payload, with frequency and positions, is empty unless the
// term is a word.
func (w *postingsWriter) add(doc uint32, payload []byte) {
	if w.len > 0 && w.len%blockPostings == 0 {
		w.skips = le.AppendUint32(le.AppendUint32(w.skips, w.last), uint32(len(w.data)))
	}
	w.data = binary.AppendUvarint(w.data, uint64(doc-w.last))
	if len(payload) > 0 {
		w.data = append(binary.AppendUvarint(w.data, uint64(len(payload))), payload...)
	}
	w.len, w.last = w.len+1, doc
}

// flush writes the finished posting list as an entry of a table: its length, its skip entries and its postings. It then
// resets the writer for the next term. Skip entries have 32-bit offsets, which limits a list's size.
func (w *postingsWriter) flush(o *output) {
	if uint64(len(w.data)) > math.MaxUint32 {
		o.fail(errTooLarge)
	}
	o.buf = append(binary.AppendUvarint(o.buf, uint64(w.len)), w.skips...)
	o.entry(w.data)
	w.data, w.skips, w.len, w.last = w.data[:0], w.skips[:0], 0, 0
}
