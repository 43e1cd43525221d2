package text

import (
	"slices"
	"strings"
)

// Stopwords is a sorted list of words that are neither indexed nor searched. Nil stands for the default list.
type Stopwords []string

var defaultStopwords = strings.Fields("a an and are as at be but by for if in into is it no not of on or such that " +
	"the their then there these they this to was will with")

// NewStopwords returns an index's custom list of stop words, which are neither indexed nor searched. It is in lower
// case, sorted and without duplicates. It may be empty but is never nil, which stands for the default list.
func NewStopwords(r Rules, words []string) Stopwords {
	s := make(Stopwords, len(words))
	for i, word := range words {
		s[i] = r.Lower(word)
	}
	slices.Sort(s)
	return slices.Compact(s)
}

// Contains reports whether a word in lower case is a stop word.
func (s Stopwords) Contains(word string) bool {
	if s == nil {
		s = defaultStopwords
	}
	_, found := slices.BinarySearch(s, word)
	return found
}
