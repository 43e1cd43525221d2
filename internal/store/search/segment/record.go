package segment

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Record is what scorers need to know about a document.
type Record struct {
	Score        float32
	Length       uint32 // the weighted number of words
	MaxFrequency uint32 // the weighted frequency of the most frequent term
	slot         katakv.Slot
}

// Record returns the scoring data of a document. In a mapped file, it first verifies the checksum of the block that it
// reads, unless that was done recently.
func (s *Segment) Record(doc uint32) Record {
	r := s.tables[recordTable].data[int(doc)*recordBytes:][:recordBytes]
	if !s.blocks.Verified(r) {
		s.blocks.Check(r)
	}
	score := math.Float32frombits(le.Uint32(r))
	return Record{score, le.Uint32(r[4:]), le.Uint32(r[8:]), katakv.Slot(le.Uint16(r[12:]))}
}

// length is a faster Record(doc).Length.
func (s *Segment) length(doc uint32) uint32 {
	length := s.tables[recordTable].data[int(doc)*recordBytes+4:][:4]
	if !s.blocks.Verified(length) {
		s.blocks.Check(length)
	}
	return le.Uint32(length)
}

func (r Record) append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint32(dst, math.Float32bits(r.Score)), r.Length)
	return le.AppendUint16(le.AppendUint32(dst, r.MaxFrequency), uint16(r.slot))
}

// summary aggregates the records of a segment.
type summary struct {
	documents int // not stored: it is the length of the record table
	length    uint64
	slots     slot.Range
}

// add includes a document in the segment's count, total length and range of slots. After a split, that range shows
// whether the segment has documents of the other shard.
func (s *summary) add(r Record) {
	if s.documents == 0 {
		s.slots.First = r.slot
	}
	s.slots = slot.Range{First: min(s.slots.First, r.slot), Last: max(s.slots.Last, r.slot)}
	s.length += uint64(r.Length)
	s.documents++
}

// write writes the first section of a segment. It includes the type of each field, so that a segment cannot be opened
// with a definition of other types.
func (s *summary) write(o *output, ix *schema.Index) {
	o.buf = le.AppendUint64(o.buf, s.length)
	o.buf = le.AppendUint16(le.AppendUint16(o.buf, uint16(s.slots.First)), uint16(s.slots.Last))
	for i := range ix.Fields {
		o.buf = append(o.buf, byte(ix.Fields[i].Type))
	}
	o.endSection()
}

// summary reads the first section of a segment: the total document length and the range of slots. It marks the input as
// malformed if the stored field types differ from those of ix.
func (in *input) summary(ix *schema.Index) summary {
	data := in.section()
	if !in.check(len(data) == summaryBytes+len(ix.Fields)) {
		return summary{}
	}
	for i := range ix.Fields {
		in.check(data[summaryBytes+i] == byte(ix.Fields[i].Type))
	}
	slots := slot.Range{First: katakv.Slot(le.Uint16(data[8:])), Last: katakv.Slot(le.Uint16(data[10:]))}
	return summary{length: le.Uint64(data), slots: slots}
}

// Source returns the Fingerprint and ExpireAt with which a document was added.
func (s *Segment) Source(doc uint32) (fingerprint uint64, expireAt int64) {
	var source [16]byte
	copy(source[:], s.tables[sourceTable].at(int(doc)))
	return le.Uint64(source[:]), int64(le.Uint64(source[8:]))
}
