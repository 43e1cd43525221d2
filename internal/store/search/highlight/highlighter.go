package highlight

import (
	"errors"
	"slices"

	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
)

// ErrStopped means that goOn returned false.
var ErrStopped = errors.New("highlighting stopped")

// pollWork is the number of words and patterns that are examined between two calls of goOn.
const pollWork = 1024

// Highlighter finds the words that the TEXT clauses of one query match.
type Highlighter struct {
	index     *schema.Index
	goOn      func() bool
	tokenizer text.Tokenizer
	terms     map[string][]*query.Term
	patterns  []pattern
	tokens    []text.Token
	work      int
}

// pattern is a glob or a fuzzy word.
type pattern struct {
	fields  []int
	matches func(word []byte) bool
}

// word is the place of a word in a text.
type word struct {
	start, end int32
	matches    bool
}

// New returns a highlighter for a query.
func New(ix *schema.Index, root query.Node, goOn func() bool) *Highlighter {
	h := &Highlighter{index: ix, goOn: goOn, tokenizer: ix.NewTokenizer(), terms: make(map[string][]*query.Term)}
	h.add(root)
	return h
}

// add walks a query tree, and collects the terms, globs and fuzzy terms whose matches are to be highlighted. It skips
// negated clauses, and conditions such as exact tags and ranges that match no words.
func (h *Highlighter) add(nodes ...query.Node) {
	for _, node := range nodes {
		switch n := node.(type) {
		case *query.And:
			h.add(n.Children...)
		case *query.Or:
			h.add(n.Children...)
		case *query.Phrase:
			h.add(n.Children...)
		case *query.Optional:
			h.add(n.Child)
		case *query.Boost:
			h.add(n.Child)
		case *query.Term:
			h.terms[n.Term] = append(h.terms[n.Term], n)
		case *query.Pattern:
			h.patterns = append(h.patterns, pattern{n.Fields, n.Glob.Match})
		case *query.Fuzzy:
			h.patterns = append(h.patterns, pattern{n.Fields, match.SimilarTo(n.Term, n.Distance)})
		}
	}
}

// Format applies HIGHLIGHT and SUMMARIZE to the value of a TEXT field. The index stores no byte offsets, so Format
// splits the value into words again and tests each against the query. language is that of the document, and selects the
// stemmer. It returns [ErrStopped] if the search is canceled.
func (h *Highlighter) Format(field int, language text.Language, value []byte, f Format) ([]byte, error) {
	h.tokenizer.Language = language
	var words []word
	var buffer []byte
	for rest := h.index.TextRules.SkipSeparators(value); len(rest) > 0; rest = h.index.TextRules.SkipSeparators(rest) {
		start := len(value) - len(rest)
		buffer, rest = h.index.TextRules.NextWord(buffer, rest)
		end := len(value) - len(rest)
		words = append(words, word{int32(start), int32(end), h.matches(field, buffer)})
		if h.work++; h.work >= pollWork {
			if h.work = 0; !h.goOn() {
				return nil, ErrStopped
			}
		}
	}
	return f.write(value, words)
}

// matches reports whether the query matches a lower-case word of a field, so that the word should be highlighted. It
// derives the same terms as indexing does: the word itself, its stem and its phonetic code. It adds its comparisons to
// h.work, which determines when cancellation is checked.
func (h *Highlighter) matches(field int, word []byte) bool {
	f := &h.index.Fields[field]
	h.tokens = h.tokenizer.AppendWord(h.tokens[:0], word, !f.NoStem, f.Phonetic != "")
	inField := func(fields []int) bool { _, found := slices.BinarySearch(fields, field); return found }
	for _, token := range h.tokens {
		terms := h.terms[token.Term]
		if h.work += len(terms); slices.ContainsFunc(terms, func(t *query.Term) bool { return inField(t.Fields) }) {
			return true
		}
	}
	if len(h.tokens) == 0 { // a stop word
		return false
	}
	h.work += len(h.patterns)
	// As in a search, globs and fuzzy terms apply only to the word itself, which is the first token.
	term := []byte(h.tokens[0].Term)
	return slices.ContainsFunc(h.patterns, func(p pattern) bool { return inField(p.fields) && p.matches(term) })
}
