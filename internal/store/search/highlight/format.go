package highlight

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/katakv/katakv"
)

// Format is what to do with the matches in a text. At least one field is set.
type Format struct {
	Tags    *Tags
	Summary *Summary
}

// Tags surround each matching word.
type Tags struct{ Open, Close string }

// Summary replaces a text by at most Fragments excerpts that contain matches. Each has about Words words besides its
// matches, and ends with Separator.
type Summary struct {
	Fragments, Words int
	Separator        string
}

// Redis's defaults.
var (
	DefaultTags    = Tags{"<b>", "</b>"}
	DefaultSummary = Summary{Fragments: 3, Words: 20, Separator: "... "}
)

// maxDistance is how many words apart two matches may be within one fragment.
const maxDistance = 8

var errTooLarge = katakv.Errorf(katakv.CodeTooLarge,
	"HIGHLIGHT and SUMMARIZE yield more than %d MiB for one field: use shorter tags", katakv.MaxValueBytes>>20)

// fragment is an excerpt for SUMMARIZE: the words of a text from first to last, inclusive.
type fragment struct {
	first, last int
	matches     int
	distinct    int // matching words, ignoring case
}

// write renders a field's value for HIGHLIGHT and SUMMARIZE, given the offsets of its words and which of them match.
// Without a summary, it returns the whole text with tags around the matches. With one, it returns the best excerpts,
// each followed by the separator.
func (f Format) write(value []byte, words []word) ([]byte, error) {
	if f.Summary == nil {
		return f.appendTagged(nil, value, 0, len(value), words)
	}
	fragments := findFragments(value, words)
	if len(fragments) == 0 { // without a match, the summary is the beginning of the text
		if count := f.Summary.Fragments * f.Summary.Words; count < len(words) {
			value = value[:words[count].start]
		}
		return collapseSpace(value), nil
	}
	var out []byte
	for _, part := range f.Summary.choose(fragments, len(words)) {
		tagged, err := f.appendTagged(nil, value, int(words[part.first].start), int(words[part.last].end),
			words[part.first:part.last+1])
		if out = append(append(out, collapseSpace(tagged)...), f.Summary.Separator...); err != nil ||
			len(out) > katakv.MaxValueBytes {
			return nil, errTooLarge
		}
	}
	return out, nil
}

// appendTagged appends value[from:to] to dst, with HIGHLIGHT's tags, if any, around each matching word. words are the
// words in that range. The size is checked after each match, because long tags can multiply it.
func (f Format) appendTagged(dst, value []byte, from, to int, words []word) ([]byte, error) {
	for _, w := range words {
		if !w.matches || f.Tags == nil {
			continue
		}
		dst = append(append(dst, value[from:w.start]...), f.Tags.Open...)
		dst, from = append(append(dst, value[w.start:w.end]...), f.Tags.Close...), int(w.end)
		if len(dst) > katakv.MaxValueBytes {
			return nil, errTooLarge
		}
	}
	return append(dst, value[from:to]...), nil
}

// findFragments groups matching words that are at most maxDistance apart into candidate excerpts for SUMMARIZE. It
// counts the distinct matching words of each, by which the excerpts are ranked.
func findFragments(value []byte, words []word) (all []fragment) {
	lastSeen := make(map[string]int) // the number of fragments when a word last occurred
	for i, w := range words {
		if !w.matches {
			continue
		}
		if len(all) == 0 || i-all[len(all)-1].last > maxDistance {
			all = append(all, fragment{first: i})
		}
		f, lower := &all[len(all)-1], string(bytes.ToLower(value[w.start:w.end]))
		// A word is new to this fragment if it was last seen in an earlier one, so the map never needs clearing.
		if f.last, f.matches = i, f.matches+1; lastSeen[lower] < len(all) {
			f.distinct, lastSeen[lower] = f.distinct+1, len(all)
		}
	}
	return all
}

// choose selects the excerpts of a summary: the fragments with the most distinct matches, in text order. It widens each
// on both sides to about s.Words non-matching words, but never so far that two overlap. words is the number of words in
// the text.
func (s *Summary) choose(fragments []fragment, words int) []fragment {
	slices.SortStableFunc(fragments, func(a, b fragment) int { return cmp.Compare(b.distinct, a.distinct) })
	fragments = fragments[:min(len(fragments), s.Fragments)]
	slices.SortFunc(fragments, func(a, b fragment) int { return cmp.Compare(a.first, b.first) })
	for i := range fragments {
		f, least, most := &fragments[i], 0, words-1
		if i > 0 {
			least = fragments[i-1].last + 1
		}
		if i+1 < len(fragments) {
			most = fragments[i+1].first - 1
		}
		between := f.last - f.first + 1 - f.matches
		context := max(s.Words-between, 0) / 2
		f.first, f.last = max(f.first-context, least), min(f.last+context, most)
	}
	return fragments
}

func collapseSpace(text []byte) []byte { return bytes.Join(bytes.Fields(text), []byte(" ")) }
