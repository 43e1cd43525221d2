package schema

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
)

// Fingerprint returns a hash of everything in c that [Analyzer.Analyze] reads, at a small part of its cost. The indexer
// compares fingerprints to skip documents whose indexed values a write has not changed. Zero means that no fingerprint
// could be computed.
func (a *Analyzer) Fingerprint(c Content) uint64 {
	ix, sum := a.index, uint64(1)
	// Each value is hashed separately and then chained, so that order and boundaries affect the result.
	add := func(data []byte) {
		var pair [16]byte
		binary.LittleEndian.PutUint64(pair[:], sum)
		binary.LittleEndian.PutUint64(pair[8:], xxh3.Hash(data))
		sum = xxh3.Hash(pair[:])
	}
	if ix.On == Hash {
		for i := 0; i+1 < len(c.Pairs); i += 2 {
			name := c.Pairs[i]
			if a.byPath[string(name)] != nil || string(name) == ix.LanguageField || string(name) == ix.ScoreField {
				add(name)
				add(c.Pairs[i+1])
			}
		}
		return sum
	}
	json := c.document()
	addMatches := func(path *jsonpath.Path) {
		if add(nil); path != nil { // no JSON text is empty, so this separates the paths
			for _, match := range path.Select(json) {
				add(match.Text())
			}
		}
	}
	addMatches(ix.languagePath)
	addMatches(ix.scorePath)
	for i := range ix.Fields {
		addMatches(ix.Fields[i].path)
	}
	if json.Err() != nil {
		return 0
	}
	return sum
}
