package segment

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
)

// Dictionary has terms in ascending order, each with its posting list. It is a plain sorted table, because building a
// finite state transducer takes several microseconds for each unique tag, in every merge.
type Dictionary struct {
	lists, terms table
	words        bool
}

// Len returns the number of terms.
func (d *Dictionary) Len() int { return d.terms.len }

// Term returns term i.
func (d *Dictionary) Term(i int) []byte { return d.terms.at(i) }

// Search returns the position of a term, or else that of the first greater term.
func (d *Dictionary) Search(term string) (i int, found bool) {
	i = sort.Search(d.Len(), func(i int) bool { return string(d.Term(i)) >= term })
	return i, i < d.Len() && string(d.Term(i)) == term
}

// NextWith returns the first position in [i, end) whose term may contain substring, or else end. It is a fast filter
// for wildcard queries: it searches the concatenated bytes of all terms at once. A hit may span adjacent terms, so the
// caller must check the term.
func (d *Dictionary) NextWith(substring []byte, i, end int) int {
	if i == end || len(substring) == 0 {
		return i
	}
	start := d.terms.offset(i)
	searched := d.terms.data[start:d.terms.offset(end)]
	found := bytes.Index(searched, substring)
	// Only the bytes up to the hit have affected the result, so only their checksums are verified.
	if found >= 0 {
		searched = searched[:found+len(substring)]
	}
	d.terms.blocks.Check(searched)
	switch {
	case found < 0:
		return end
	case found < len(d.Term(i)):
		return i
	}
	// The hit begins in the first term that ends after its offset.
	return i + sort.Search(end-i, func(n int) bool { return d.terms.offset(i+n+1) > start+found })
}

// Postings returns the documents of term i.
func (d *Dictionary) Postings(i int) (p Postings) {
	p.reset(d, i)
	return p
}

func (d *Dictionary) lookup(term string) Postings {
	if i, found := d.Search(term); found {
		return d.Postings(i)
	}
	return Postings{doc: None}
}

// dictionaryBuilder links the occurrences of each term within one slice, which avoids an allocation per posting list.
type dictionaryBuilder struct {
	numbers     map[string]int // positions in chains
	chains      []chain
	occurrences []occurrence
	termBytes   int
}

type chain struct {
	term           string
	first, last    uint32 // positions in occurrences
	doc, frequency uint32 // of the latest document
}

type occurrence struct {
	doc, field, position uint32
	frequency            uint32 // in the document, up to this occurrence
	next                 uint32
}

// add records one occurrence of a term while a segment is built, by appending it to the term's linked list (chain) in
// d.occurrences. Documents must arrive in ascending order. It returns the term's frequency in the document so far, to
// which each occurrence adds its weight, saturating at the maximum.
func (d *dictionaryBuilder) add(term string, o occurrence, weight uint32) uint32 {
	at := uint32(len(d.occurrences))
	number, known := d.numbers[term]
	if known {
		d.occurrences[d.chains[number].last].next = at
	} else {
		if d.numbers == nil {
			d.numbers = map[string]int{}
		}
		number = len(d.chains)
		d.numbers[term] = number
		d.chains = push(d.chains, chain{term: term, first: at})
		d.termBytes += len(term)
	}
	c := &d.chains[number]
	if c.doc != o.doc {
		c.doc, c.frequency = o.doc, 0
	}
	c.last = at
	c.frequency += min(weight, math.MaxUint32-c.frequency)
	o.frequency, o.next = c.frequency, None
	d.occurrences = push(d.occurrences, o)
	return c.frequency
}

// addTokens records the tokens of a document's TEXT field in the dictionary being built, each with the field's weight.
// number is the field's position in the schema. It returns the highest term frequency among them, by which the TFIDF
// scorer normalizes.
func (d *dictionaryBuilder) addTokens(doc uint32, number int, field *schema.Field, tokens []text.Token) uint32 {
	const stemDiscount = 5 // as in Redis, a stem has a fifth of the field's weight, but at least 1
	wordWeight, highest := field.Frequency(), uint32(0)
	for _, token := range tokens {
		weight := wordWeight
		if strings.HasPrefix(token.Term, text.StemMarker) {
			weight = max(1, weight/stemDiscount)
		}
		o := occurrence{doc: doc, field: uint32(number), position: token.Position}
		highest = max(highest, d.add(token.Term, o, weight))
	}
	return highest
}

func (d *dictionaryBuilder) bytes() int {
	const chainBytes, occurrenceBytes = 32 + 48, 20 // a chain also has an entry in the map
	return d.termBytes + chainBytes*cap(d.chains) + occurrenceBytes*cap(d.occurrences)
}

// write encodes the dictionary as two tables in term order: the posting lists, then the terms. words is set for the
// dictionary of TEXT fields, whose postings also have a frequency and positions.
func (d *dictionaryBuilder) write(out *output, words bool) {
	chains := slices.Clone(d.chains)
	slices.SortFunc(chains, func(a, b chain) int { return strings.Compare(a.term, b.term) })
	var list postingsWriter
	var steps, payload []byte
	for _, c := range chains {
		for at := c.first; at != None; {
			// The consecutive occurrences in one document form one posting. The last of them has the total frequency.
			last := occurrence{doc: d.occurrences[at].doc}
			for steps = steps[:0]; at != None && d.occurrences[at].doc == last.doc; at = last.next {
				steps, last = appendOccurrence(steps, d.occurrences[at], last), d.occurrences[at]
			}
			if words {
				payload = append(binary.AppendUvarint(payload[:0], uint64(last.frequency)), steps...)
			}
			list.add(last.doc, payload)
		}
		list.flush(out)
	}
	out.endTable()
	for _, c := range chains {
		out.entry([]byte(c.term))
	}
	out.endTable()
}

// appendOccurrence encodes a word's position as the difference from its previous one in the document. The low bit is
// set if the field has changed, and then the field's number follows.
func appendOccurrence(dst []byte, o, previous occurrence) []byte {
	step := uint64(o.position-previous.position) << 1
	if o.field == previous.field {
		return binary.AppendUvarint(dst, step)
	}
	return binary.AppendUvarint(binary.AppendUvarint(dst, step|1), uint64(o.field))
}
