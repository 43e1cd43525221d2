package keycounts

import (
	"encoding/binary"
	"math"

	"github.com/katakv/katakv/internal/base/codec"
)

// An index survives a restart as numbered parts, which its owner stores atomically with the writes that they describe.
// Part 0 is a table. The further parts are the journal since that table, cut into segments. A newer table starts the
// journal anew and overwrites the parts, so none is ever deleted, and only the journal's length says which are valid.
//
//	table:  version  keys per cell  { cell }
//	cell:   start  records  keys  expires  expireAtSum  validFrom  validUntil  big keys  { name  type  length }
//
// Numbers are uvarints, and strings have their length in front.
const (
	tableVersion = 1
	// segmentBytes is small, because each batch writes the last segment again.
	segmentBytes = 256
	// minSavedRecords is the size from which counting anew takes longer than a few milliseconds.
	minSavedRecords = 1 << 14
)

// savedJournal is the end of the journal since the saved table.
type savedJournal struct {
	// tail is the journal from the segment number on. Its first clean bytes are stored already.
	tail           []byte
	segment, clean int
}

// HasUnsavedTable reports whether a count has made a table that is worth saving.
func (x *Index) HasUnsavedTable() bool {
	t := x.latest.Load()
	return t != nil && t.encoded.Load() != nil
}

// SaveTable stores that table, if there is one, and reports whether it is the first. [Index.SaveJournal] must follow in
// the same batch.
func (x *Index) SaveTable(store func(part int, data []byte)) (first bool) {
	t := x.latest.Load()
	if t == nil {
		return false
	}
	encoded := t.encoded.Swap(nil)
	written, known := x.journal.since(t.journal.end())
	if encoded == nil || !known {
		return false
	}
	first = x.saved == nil
	store(0, *encoded)
	x.saved = &savedJournal{tail: append([]byte(nil), written...)}
	return first
}

// SaveJournal stores the keys that were written since its last call, and returns the length of the saved journal. It
// returns false if no table is saved.
func (x *Index) SaveJournal(store func(part int, data []byte)) (journalBytes int, ok bool) {
	s := x.saved
	if s == nil {
		return 0, false
	}
	for s.clean < len(s.tail) {
		s.clean = min(len(s.tail), segmentBytes)
		store(1+s.segment, s.tail[:s.clean])
		if s.clean == segmentBytes {
			s.tail, s.segment, s.clean = s.tail[segmentBytes:], s.segment+1, 0
		}
	}
	return s.segment*segmentBytes + len(s.tail), true
}

// Load returns the index that was saved with a journal of so many bytes, or nil if a part is missing or malformed.
func Load(journalBytes int, load func(part int) []byte) *Index {
	t := decodeTable(load(0))
	if t == nil {
		return nil
	}
	var keys []byte
	for part := 1; len(keys) < journalBytes; part++ {
		segment := load(part)
		if len(segment) != min(journalBytes-len(keys), segmentBytes) {
			return nil
		}
		keys = append(keys, segment...)
	}
	end := 0
	for end < len(keys) {
		end += 1 + int(keys[end])
	}
	if end != len(keys) {
		return nil
	}
	full := journalBytes / segmentBytes
	tail := append([]byte(nil), keys[full*segmentBytes:]...)
	x := &Index{journal: journal{keys: keys}, saved: &savedJournal{tail: tail, segment: full, clean: len(tail)}}
	x.latest.Store(t)
	return x
}

// encodeIfDue prepares t for SaveTable, once the counts since the saved table have read as many records as t has cells.
// That pays for the encoding, and bounds what a count reads a second time after a restart. t was made from base by
// reading so many records.
func (t *table) encodeIfDue(base *table, read int64) {
	t.unsavedReads = read
	if wasSaved := base.savingDue() && base.encoded.Load() == nil; !wasSaved {
		t.unsavedReads += base.unsavedReads
	}
	if t.savingDue() {
		t.encoded.Store(new(t.encode()))
	}
}

func (t *table) savingDue() bool {
	return t.totals.records >= minSavedRecords && t.unsavedReads >= int64(len(t.cells))
}

func (t *table) encode() []byte {
	data := make([]byte, 0, 32*len(t.cells))
	numbers := func(all ...int64) {
		for _, n := range all {
			data = binary.AppendUvarint(data, uint64(n))
		}
	}
	text := func(s string) { data = append(binary.AppendUvarint(data, uint64(len(s))), s...) }
	numbers(tableVersion, t.cellKeys)
	for i := range t.cells {
		c := &t.cells[i]
		text(c.start)
		numbers(c.records, c.keys, c.expires, int64(math.Float64bits(c.expireAtSum)), c.validFrom, c.validUntil)
		numbers(int64(len(c.big)))
		for _, key := range c.big {
			text(key.Name)
			text(key.Type)
			numbers(key.Length)
		}
	}
	return data
}

// decodeTable returns nil if data is no table.
func decodeTable(data []byte) *table {
	d := codec.Decoder{Data: data}
	number := func() int64 { return int64(d.Uvarint(math.MaxInt64)) }
	version := number()
	t := &table{cellKeys: number()}
	for len(d.Data) > 0 && len(t.cells) < maxCells {
		c := cell{start: string(d.BytesUpTo(maxBoundBytes)), records: number(), keys: number(), expires: number()}
		c.expireAtSum, c.validFrom, c.validUntil = math.Float64frombits(d.Uint64()), number(), number()
		for range d.Uvarint(MaxBigKeys) {
			name := string(d.Bytes())
			c.big = append(c.big, BigKey{Name: name, Size: Size{Type: string(d.Bytes()), Length: number()}})
		}
		t.cells = append(t.cells, c)
	}
	complete := !d.Failed && len(d.Data) == 0 && len(t.cells) > 0 && t.cells[0].start == ""
	if version != tableVersion || !complete || t.cellKeys < minCellKeys {
		return nil
	}
	t.sum()
	return t
}
