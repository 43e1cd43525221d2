package monitoring

import (
	"strings"
	"sync"
	"unicode"

	"github.com/katakv/katakv"
)

const (
	// maxCustomPrefixes bounds how many prefixes of scripts' errors get a line in INFO, as in Redis.
	maxCustomPrefixes = 128
	// maxPrefixBytes is the longest first word that Redis takes for a prefix.
	maxPrefixBytes = 30
	// genericPrefix counts the errors that get no line of their own.
	genericPrefix = "ERR"
)

// serverPrefixes are the prefixes of the server's own errors. Scripts must not crowd them out.
var serverPrefixes = func() map[string]bool {
	prefixes := map[string]bool{
		"EXECABORT": true, "NOPROTO": true, "NOTBUSY": true, "UNBLOCKED": true, "WRONGPASS": true,
	}
	for code := katakv.Code(0); code.Valid(); code++ {
		prefixes[(&katakv.Error{Code: code}).Prefix()] = true
	}
	return prefixes
}()

// errorCounts counts error replies by prefix, for INFO. Every error is counted under some prefix, so the sum is
// total_error_replies.
type errorCounts struct {
	mu       sync.Mutex
	byPrefix map[string]*int64
	// custom is how many keys of byPrefix are not in serverPrefixes.
	custom int
}

// add counts an error with this first word, which a script may have chosen.
func (e *errorCounts) add(word string) {
	prefix := fieldSuffix(word)
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.byPrefix[prefix] != nil, serverPrefixes[prefix]:
	case e.custom < maxCustomPrefixes:
		e.custom++
	default:
		prefix = genericPrefix
	}
	count := e.byPrefix[prefix]
	if count == nil {
		count = new(int64)
		e.byPrefix[strings.Clone(prefix)] = count // the word must not keep its message alive
	}
	*count++
}

// snapshot returns a copy of the counts.
func (e *errorCounts) snapshot() map[string]int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	counts := make(map[string]int64, len(e.byPrefix))
	for prefix, count := range e.byPrefix {
		counts[prefix] = *count
	}
	return counts
}

// fieldSuffix returns an error's first word as it may appear in the name of a field of INFO.
func fieldSuffix(word string) string {
	if word == "" || len(word) > maxPrefixBytes {
		return genericPrefix
	}
	return strings.Map(func(r rune) rune {
		isSyntax := strings.ContainsRune("#:,=", r)
		if isSyntax || r == unicode.ReplacementChar || !unicode.IsPrint(r) {
			return '_'
		}
		return r
	}, word)
}
