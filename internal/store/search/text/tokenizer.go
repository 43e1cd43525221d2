package text

const (
	// As in Redis, shorter words of a document get no stem or phonetic code.
	minStemBytes, minPhoneticBytes = 4, 3
	// maxCachedWords covers most of a natural text with about 2 MB.
	maxCachedWords = 14_000
	// TokenBytes is the memory of a token until its document is in a segment.
	TokenBytes = 64
	// TermBytes is that of a distinct term, besides its text.
	TermBytes = 170
)

// Tokenizer splits the texts of one index into tokens. It caches stems, and does not allocate for a cached word.
type Tokenizer struct {
	Rules     Rules
	Stopwords Stopwords
	// Language may change between texts.
	Language Language
	// Position is that of the last word.
	Position uint32
	// Bytes grows by the memory that indexing the tokens takes. Append ends early beyond MaxBytes, unless zero.
	Bytes, MaxBytes int

	cache  map[string]*entry
	buffer []byte
}

type entry struct {
	word     string
	stop     bool
	language Language // of stem; empty until that is needed
	stem     string   // with its marker; empty if the word is its own stem
}

// Append appends the words of a text to tokens, with stems and phonetic codes if requested.
func (t *Tokenizer) Append(tokens []Token, text []byte, stems, phonetic bool) []Token {
	for !t.Exceeded() {
		if t.buffer, text = t.Rules.NextWord(t.buffer, text); len(t.buffer) == 0 {
			return tokens
		}
		before := len(tokens)
		tokens = t.AppendWord(tokens, t.buffer, stems, phonetic)
		t.Bytes += (len(tokens) - before) * TokenBytes
	}
	return tokens
}

// Exceeded reports whether Bytes is above the limit, so that tokens may be missing.
func (t *Tokenizer) Exceeded() bool { return t.MaxBytes > 0 && t.Bytes > t.MaxBytes }

// AppendWord appends the tokens for one result of [Rules.NextWord]: the word itself and, if requested, its stem and its
// phonetic code, all at the same position. A stop word yields no token and takes no position. Natural-language words
// are cached, so that each is stemmed only once.
func (t *Tokenizer) AppendWord(tokens []Token, word []byte, stems, phonetic bool) []Token {
	e := t.cache[string(word)]
	if e == nil {
		term := Shorten(string(word))
		t.Bytes += TermBytes + len(term) // a word that is not cached may be new to the segment
		e = &entry{word: term, stop: t.Stopwords.Contains(term)}
		if isNatural(term) {
			e = t.remember(*e)
		}
	}
	if e.stop {
		return tokens
	}
	t.Position++
	tokens = append(tokens, Token{e.word, t.Position})
	if stems && len(e.word) >= minStemBytes && e.stemIn(t.Language) != "" {
		tokens = append(tokens, Token{e.stem, t.Position})
	}
	if phonetic && len(e.word) >= minPhoneticBytes {
		if code := Phonetic(e.word); code != "" {
			tokens = append(tokens, Token{PhoneticMarker + code, t.Position})
		}
	}
	return tokens
}

// remember adds a word to the tokenizer's cache, and returns the cached entry. A full cache is simply cleared, since
// frequent words soon return.
func (t *Tokenizer) remember(e entry) *entry {
	if t.cache == nil {
		t.cache = map[string]*entry{}
	} else if len(t.cache) == maxCachedWords {
		clear(t.cache)
	}
	t.cache[e.word] = &e
	return &e
}

// stemIn returns the word's stem with its marker, or "" if the word is its own stem. The result is cached for the last
// language, which can differ between the documents of an index.
func (e *entry) stemIn(l Language) string {
	if e.language != l {
		e.language, e.stem = l, ""
		if stem := l.Stem(e.word); stem != e.word {
			e.stem = StemMarker + stem
		}
	}
	return e.stem
}
