package channels

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/katakv/katakv/internal/store/syntax"
)

// gram is a sequence of gramBytes bytes.
type gram uint32

const (
	// gramBytes is enough to tell ids apart, and few patterns have no literal text of that length.
	gramBytes = 4
	// maxScannedPatterns is about how many comparisons cost as much as a search of the index.
	maxScannedPatterns = 8
)

func gramAt(text []byte, at int) gram { return gram(binary.LittleEndian.Uint32(text[at:])) }

// patternIndex is a set of glob patterns, which finds the few that may match a channel. A channel can match only if it
// contains all literal text of the pattern. So each pattern is listed under one n-gram of that text, the one with the
// fewest patterns so far. That works wherever the wildcards are. The zero value is empty.
type patternIndex struct {
	// lists has the patterns of each n-gram.
	lists map[gram][]string
	// scanned are candidates for every channel: the first few patterns, and those without an n-gram.
	scanned []string
	places  map[string]patternPlace
}

// patternPlace is the position of a pattern in scanned or, if indexed is set, in the list of an n-gram.
type patternPlace struct {
	indexed  bool
	gram     gram
	position int
}

// add adds a pattern, unless the set has it.
func (x *patternIndex) add(pattern string) {
	if _, had := x.places[pattern]; had {
		return
	}
	if x.places == nil {
		x.lists, x.places = map[gram][]string{}, map[string]patternPlace{}
	}
	place := x.choosePlace(pattern)
	x.places[pattern] = place
	x.setList(place, append(x.list(place), pattern))
}

// choosePlace returns the end of the list to which a new pattern is added.
func (x *patternIndex) choosePlace(pattern string) patternPlace {
	best := patternPlace{position: len(x.scanned)}
	if len(x.scanned) < maxScannedPatterns {
		return best
	}
	for _, literal := range syntax.Literals([]byte(pattern)) {
		for at := range len(literal) - gramBytes + 1 {
			g := gramAt(literal, at)
			if length := len(x.lists[g]); !best.indexed || length < best.position {
				best = patternPlace{indexed: true, gram: g, position: length}
			}
		}
	}
	return best
}

// remove removes a pattern, if the set has it. The last pattern of its list takes its place.
func (x *patternIndex) remove(pattern string) {
	place, had := x.places[pattern]
	if !had {
		return
	}
	list := x.list(place)
	last := len(list) - 1
	list[place.position] = list[last]
	x.places[list[last]] = place
	delete(x.places, pattern)
	x.setList(place, slices.Delete(list, last, last+1))
}

func (x *patternIndex) list(place patternPlace) []string {
	if place.indexed {
		return x.lists[place.gram]
	}
	return x.scanned
}

func (x *patternIndex) setList(place patternPlace, list []string) {
	switch {
	case !place.indexed:
		x.scanned = list
	case len(list) == 0:
		delete(x.lists, place.gram)
	default:
		x.lists[place.gram] = list
	}
}

// candidates yields each pattern that may match a channel, once.
func (x *patternIndex) candidates(channel []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, pattern := range x.scanned {
			if !yield(pattern) {
				return
			}
		}
		if len(x.lists) == 0 {
			return
		}
		var buffer [32]gram
		for _, g := range x.appendListedGrams(buffer[:0], channel) {
			for _, pattern := range x.lists[g] {
				if !yield(pattern) {
					return
				}
			}
		}
	}
}

// appendListedGrams appends the distinct n-grams of a channel that have patterns to the empty slice grams.
func (x *patternIndex) appendListedGrams(grams []gram, channel []byte) []gram {
	for at := range len(channel) - gramBytes + 1 {
		if g := gramAt(channel, at); x.lists[g] != nil {
			grams = append(grams, g)
		}
	}
	slices.Sort(grams)
	return slices.Compact(grams)
}
