package match

import (
	"bytes"
	"iter"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/segment"
	"github.com/katakv/katakv/internal/store/search/text"
)

// expand compiles a pattern or fuzzy term into the union of the dictionary terms that it matches, given by their
// positions. It skips stems and phonetic codes, which share the dictionary but are not words of a document. It fails
// the search beyond [MaxExpansions] terms, which bounds memory.
func (c *compiler) expand(in scope, positions iter.Seq[int]) clause {
	var children []clause
	for position := range positions {
		if in.field == textFields && text.IsDerived(in.dictionary.Term(position)) {
			continue
		}
		if c.expansions++; c.expansions > MaxExpansions {
			c.fail(errTooManyExpansions)
			return nil
		}
		if child := c.term(in, position); child != nil {
			children = append(children, child)
		}
	}
	return c.union(children, true)
}

// globTerms yields the positions of the dictionary's terms that match a wildcard pattern. Two cheap filters precede the
// full match: the pattern's literal prefix limits the range of sorted terms, and a substring search for its longest
// literal skips most terms within that range.
func (s *search) globTerms(d *segment.Dictionary, glob query.Glob) iter.Seq[int] {
	return func(yield func(int) bool) {
		prefix, literal := glob.Prefix(), longestLiteral(glob)
		start, _ := d.Search(prefix)
		end := skipPrefix(d, start, []byte(prefix))
		s.spend(end - start)
		for i := d.NextWith(literal, start, end); i < end; i = d.NextWith(literal, i+1, end) {
			if term := d.Term(i); !s.spend(len(term)) || glob.Match(term) && !yield(i) {
				return
			}
		}
	}
}

// longestLiteral returns the longest run of a pattern without wildcards or backslashes. Every matching term contains
// it, so a substring search for it can filter the dictionary.
func longestLiteral(glob query.Glob) (longest []byte) {
	for part := range bytes.FieldsFuncSeq([]byte(glob), func(r rune) bool { return strings.ContainsRune(`*?\`, r) }) {
		if len(part) > len(longest) {
			longest = part
		}
	}
	return longest
}

// skipPrefix returns the first position at or after i in a sorted dictionary whose term lacks a prefix. It uses an
// exponential search, so it is fast if that position is near.
func skipPrefix(d *segment.Dictionary, i int, prefix []byte) int {
	beyond := func(offset int) bool { return i+offset >= d.Len() || !bytes.HasPrefix(d.Term(i+offset), prefix) }
	step := 1
	for ; !beyond(step - 1); step *= 2 {
		i += step
	}
	return i + sort.Search(step-1, beyond)
}

// similarTerms yields the positions of the terms within a Levenshtein distance of a word. It walks the dictionary like
// a trie: terms share the rows of the distance matrix for their common prefix, and a prefix that is already too far
// away is skipped with all its terms.
func (s *search) similarTerms(d *segment.Dictionary, word string, distance int) iter.Seq[int] {
	return func(yield func(int) bool) {
		m := newEditMatrix(word, distance)
		for i := 0; i < d.Len() && s.spend(1); i++ {
			term := d.Term(i)
			similar, hopeless := m.compare(term)
			if similar && !yield(i) {
				return
			}
			// A prefix that ends in a truncated UTF-8 character is not skipped: other terms complete those bytes to
			// different characters, and may match.
			if hopeless > 0 && utf8.Valid(term[:hopeless]) {
				i = skipPrefix(d, i+1, term[:hopeless]) - 1
			}
		}
	}
}

// SimilarTo returns a test for the terms within a Levenshtein distance of a word. It is for one goroutine.
func SimilarTo(word string, distance int) func(term []byte) bool {
	m := newEditMatrix(word, distance)
	return func(term []byte) bool {
		similar, _ := m.compare(term)
		return similar
	}
}

// editMatrix is the diagonal band of a Levenshtein matrix; cells outside it exceed the distance. Cell j of row i is the
// distance between the first i characters of path and the first i+j-distance characters of word.
type editMatrix struct {
	word, path      []rune
	distance, width int
	cells           []int
}

// newEditMatrix returns a banded Levenshtein matrix for comparing terms with a fuzzy word. It fills row 0, in which the
// distance from the empty string to j characters is j. Cells outside the word hold distance+1, which means too far.
func newEditMatrix(word string, distance int) *editMatrix {
	m := &editMatrix{word: []rune(word), distance: distance, width: 2*distance + 1}
	m.cells = slices.Repeat([]int{distance + 1}, m.width)
	for j := range min(distance, len(m.word)) + 1 {
		m.cells[distance+j] = j
	}
	return m
}

// compare reports whether a term is within the Levenshtein distance of the fuzzy word. It reuses the matrix rows of the
// prefix that the term shares with the previous one. If hopeless is positive, it is the length in bytes of a prefix of
// term that is already too distant, so that no term with that prefix can match.
func (m *editMatrix) compare(term []byte) (similar bool, hopeless int) {
	row := 0
	for end := 0; end < len(term); row++ {
		r, size := utf8.DecodeRune(term[end:])
		end += size
		if (row >= len(m.path) || m.path[row] != r) && m.extend(row, r) > m.distance {
			return false, end
		}
	}
	// j is the place in the last row's band of the cell that compares the whole term with the whole word.
	j := len(m.word) - row + m.distance
	return 0 <= j && j < m.width && m.cells[row*m.width+j] <= m.distance, 0
}

// extend computes the next row of the banded Levenshtein matrix, for a term whose first row characters are followed by
// r. It discards the later rows of the previous term. It returns the smallest cell of the new row: if that exceeds the
// allowed distance, no longer term can match.
func (m *editMatrix) extend(row int, r rune) int {
	m.path, m.cells = append(m.path[:row], r), m.cells[:(row+1)*m.width]
	above, far := m.cells[row*m.width:], m.distance+1
	least, left := far, far
	// The band shifts by one column in each row. So above[j] is the diagonal neighbor, and above[j+1] the upper one.
	for j, diagonal := range above {
		cell := far
		if length := row + 1 + j - m.distance; 0 <= length && length <= len(m.word) {
			if length == 0 || m.word[length-1] != r {
				diagonal++
			}
			if cell = min(diagonal, left+1); j+1 < len(above) {
				cell = min(cell, above[j+1]+1)
			}
		}
		m.cells, least, left = append(m.cells, cell), min(least, cell), cell
	}
	return least
}
