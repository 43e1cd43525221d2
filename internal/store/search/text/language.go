package text

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"

	"github.com/katakv/katakv"
)

// Language selects a stemmer. It is a name in lower case.
type Language string

// English is the default language.
const English Language = "english"

var stemmers = map[Language]func(*snowballstem.Env) bool{
	"arabic": arabic.Stem, "danish": danish.Stem, "dutch": dutch.Stem, "english": english.Stem,
	"finnish": finnish.Stem, "french": french.Stem, "german": german.Stem, "hungarian": hungarian.Stem,
	"irish": irish.Stem, "italian": italian.Stem, "norwegian": norwegian.Stem, "portuguese": portuguese.Stem,
	"romanian": romanian.Stem, "russian": russian.Stem, "spanish": spanish.Stem, "swedish": swedish.Stem,
	"tamil": tamil.Stem, "turkish": turkish.Stem,
}

// unsupported are the other languages of Redis.
var unsupported = []Language{
	"armenian", "basque", "catalan", "chinese", "greek", "hindi", "indonesian", "lithuanian", "nepali", "serbian",
	"yiddish",
}

// ErrNoSuchLanguage is the error for a language that Redis does not know either.
var ErrNoSuchLanguage = katakv.Errorf(katakv.CodeInvalid, "No such language")

// ParseLanguage returns the stemming language with a name, ignoring case. A language that Redis has but KataKV lacks is
// reported as unsupported, and any other name as [ErrNoSuchLanguage].
func ParseLanguage(name string) (Language, error) {
	l := Language(strings.ToLower(name))
	switch {
	case stemmers[l] != nil:
		return l, nil
	case slices.Contains(unsupported, l):
		return "", katakv.Errorf(katakv.CodeUnsupported, "LANGUAGE %s is not supported", l)
	}
	return "", ErrNoSuchLanguage
}

// maxWordBytes is longer than any natural word. Longer ones have no derived terms, which can take quadratic time.
const maxWordBytes = 128

// Stem returns the Snowball stem of a lower-case word, without [StemMarker]. Numbers, identifiers and binary data that
// [isNatural] rejects are returned unchanged, and so is a word whose stem would be empty.
func (l Language) Stem(word string) string {
	if !isNatural(word) {
		return word
	}
	env := snowballstem.NewEnv(word)
	stemmers[l](env)
	return cmp.Or(env.Current(), word)
}

// isNatural rules out numbers, most identifiers and binary data, which are not worth stemming or caching.
func isNatural(word string) bool {
	return word != "" && len(word) <= maxWordBytes && word[len(word)-1] > '9' && utf8.ValidString(word)
}
