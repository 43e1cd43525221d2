package segment

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// MergeOptions are the options of [Merge].
type MergeOptions struct {
	Graphs bool // build graphs for HNSW fields
}

// Merge writes the live documents of one or more segments of an index, in order, as one segment.
// moved[source][document] is a document's new number, or [None] if it was deleted.
//
// Apart from graphs, Merge keeps in memory one posting list, 12 bytes per document and vector, and 16 per term.
func Merge(w io.Writer, sources []Live, options MergeOptions, goOn func() bool) (moved [][]uint32, err error) {
	for _, source := range sources {
		// A mapped file may have been damaged since it was opened. Its bytes must not get a new checksum.
		if err := source.Verify(func(int) bool { return goOn() }); err != nil {
			return nil, err
		}
	}
	m := merger{sources: sources, out: &output{w: w, goOn: goOn}}
	first := sources[0]
	m.renumber()
	for i := range first.tables {
		m.table(i)
	}
	for i := range first.lists {
		m.list(i)
	}
	for i := range first.dictionaries {
		m.dictionary(i)
	}
	for i := range first.index.Fields {
		if field := &first.index.Fields[i]; field.Type == schema.Vector {
			m.vectors(i, field.Vector, options.Graphs)
		}
	}
	if err = m.out.finish(); errors.Is(err, vector.ErrStopped) {
		err = ErrStopped
	}
	return m.moved, err
}

// merger finds the smallest head among its sources by a linear search, which beats a heap for the usual few sources.
type merger struct {
	sources []Live
	out     *output
	moved   [][]uint32
}

// renumber is the first step of a segment merge. It numbers the live documents of all sources consecutively, and
// records in m.moved the new number of each, or None if it is deleted. It then writes the summary section.
func (m *merger) renumber() {
	var total summary
	size := 0
	for _, source := range m.sources {
		moved := make([]uint32, source.Len())
		for doc := range uint32(len(moved)) {
			if moved[doc] = None; !source.IsDeleted(doc) {
				moved[doc] = uint32(total.documents)
				total.add(source.Record(doc))
			}
		}
		m.moved = append(m.moved, moved)
		size += source.Size()
	}
	if uint64(total.documents) >= None {
		m.out.fail(errTooLarge)
	}
	m.out.buf = make([]byte, 0, min(size, bufferBytes))
	m.out.entryEnds = make([]uint64, 0, total.documents)
	total.write(m.out, m.sources[0].index)
}

// table merges one per-document table, such as the keys, by copying the entries of live documents in their new order.
// If no source has data in the table, it is written as an empty section.
func (m *merger) table(number int) {
	if slices.ContainsFunc(m.sources, func(s Live) bool { return len(s.tables[number].data) > 0 }) {
		for i, source := range m.sources {
			for doc, moved := range m.moved[i] {
				if moved != None && m.out.err == nil {
					m.out.entry(source.tables[number].at(doc))
				}
			}
		}
	}
	m.out.endTable()
}

// list writes the k-way merge of one sorted list of (code, document) pairs from all source segments. It renumbers the
// documents and drops deleted ones. Among equal codes the earliest source wins, which keeps the documents ascending.
func (m *merger) list(number int) {
	type head struct {
		pair
		rest  Sorted
		moved []uint32
	}
	var heads []head
	for i, source := range m.sources {
		if list := source.lists[number]; list.Len() > 0 {
			heads = append(heads, head{list.at(0), list, m.moved[i]})
		}
	}
	for len(heads) > 0 && m.out.err == nil {
		least, code := 0, heads[0].code
		for i := range heads {
			if heads[i].code < code {
				least, code = i, heads[i].code
			}
		}
		h := &heads[least]
		if doc := h.moved[h.doc]; doc != None {
			m.out.pair(pair{code, doc})
		}
		if h.rest.pairs = h.rest.pairs[pairBytes:]; h.rest.Len() > 0 {
			h.pair = h.rest.at(0)
		} else {
			heads = slices.Delete(heads, least, least+1)
		}
	}
	m.out.endSection()
}

// termOrigin is the place of a term in a source's dictionary.
type termOrigin struct{ source, position uint32 }

type termHead struct {
	termOrigin
	term []byte
}

// dictionary writes the k-way merge of one term dictionary from all source segments. For each term in ascending order,
// it concatenates the sources' posting lists, with new document numbers and without deleted documents. A term with no
// live document is dropped. The terms follow all posting lists in the format, so kept remembers where to find them.
func (m *merger) dictionary(number int) {
	var heads []termHead
	for i, source := range m.sources {
		if d := &source.dictionaries[number]; d.Len() > 0 {
			heads = append(heads, termHead{termOrigin{source: uint32(i)}, d.Term(0)})
		}
	}
	var (
		kept  []termOrigin
		least []int
		list  postingsWriter
		p     Postings
	)
	for len(heads) > 0 && m.out.err == nil {
		least = appendLeast(least[:0], heads)
		origin, removed := heads[least[0]].termOrigin, 0
		for _, i := range least {
			// Exhausted sources are deleted from heads within this loop, which shifts the later positions.
			h := &heads[i-removed]
			d, moved := &m.sources[h.source].dictionaries[number], m.moved[h.source]
			for p.reset(d, int(h.position)); p.doc != None; p.Next() {
				if doc := moved[p.doc]; doc != None {
					list.add(doc, p.data[p.payload:p.next])
				}
			}
			if h.position++; int(h.position) < d.Len() {
				h.term = d.Term(int(h.position))
			} else {
				heads = slices.Delete(heads, i-removed, i-removed+1)
				removed++
			}
		}
		if list.len > 0 {
			list.flush(m.out)
			kept = append(kept, origin)
		}
	}
	m.out.endTable()
	for _, origin := range kept {
		m.out.entry(m.sources[origin.source].dictionaries[number].Term(int(origin.position)))
	}
	m.out.endTable()
}

// appendLeast finds the sources of a dictionary merge whose current term is the smallest, and appends their positions
// in heads, ascending, to the empty slice least.
func appendLeast(least []int, heads []termHead) []int {
	least = append(least, 0)
	for i := 1; i < len(heads); i++ {
		switch bytes.Compare(heads[i].term, heads[least[0]].term) {
		case -1:
			least = append(least[:0], i)
		case 0:
			least = append(least, i)
		}
	}
	return least
}

// vectors merges one VECTOR field of all source segments. It lists the rows of live documents with their new document
// numbers, and has [vector.Merge] write the column, with an HNSW graph if graph is set. Sources without vectors have no
// column, so columns are numbered separately.
func (m *merger) vectors(field int, spec vector.Spec, graph bool) {
	var (
		columns   []*vector.Column
		rows      []vector.Origin
		documents []byte
	)
	for i, source := range m.sources {
		v := source.Vectors(field)
		for row := range uint32(v.Len()) {
			if doc := m.moved[i][v.Doc(row)]; doc != None {
				rows = append(rows, vector.Origin{Column: uint32(len(columns)), Row: row})
				documents = le.AppendUint32(documents, doc)
			}
		}
		if v.Column != nil {
			columns = append(columns, v.Column)
		}
	}
	m.out.vectors(documents, func() error { return vector.Merge(m.out, spec, columns, rows, graph, m.out.goOn) })
}
