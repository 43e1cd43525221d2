package text

// A derived term begins with a marker. No word does, because these bytes separate words.
const (
	StemMarker     = "\x01"
	PhoneticMarker = "\x02"
)

// Token is one occurrence of a term. A derived term follows its word, and has the same position.
type Token struct {
	Term string
	// Position counts the words of all fields of a document from 1. Stop words do not count.
	Position uint32
}

// IsDerived reports whether a term is a stem or a phonetic code. Patterns and fuzzy terms must not match those.
func IsDerived[T string | []byte](term T) bool {
	return len(term) > 0 && (term[0] == StemMarker[0] || term[0] == PhoneticMarker[0])
}
