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

// Summary replaces a text by some fragments with matches. Each has about so many other words, and ends with the
// separator.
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

// fragment is a range of words.
type fragment struct {
	first, last int
	matches     int
	distinct    int // matching words, ignoring case
}

func (f Format) write(value []byte, words []word) ([]byte, error) {
	if f.Summary == nil {
		return f.appendTagged(nil, value, 0, len(value), words)
	}
	fragments := findFragments(value, words)
	if len(fragments) == 0 { // the beginning stands for the text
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

// appendTagged appends a part of a text, which contains the words.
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

// findFragments groups the matches that are near each other.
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
		if f.last, f.matches = i, f.matches+1; lastSeen[lower] < len(all) {
			f.distinct, lastSeen[lower] = f.distinct+1, len(all)
		}
	}
	return all
}

// choose returns the fragments with the most distinct matches, in their order and with their context. They do not
// overlap.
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
