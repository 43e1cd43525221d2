package value

// Kind is the type of a value.
type Kind uint8

// The kinds.
const (
	Null Kind = iota
	Boolean
	Integer
	Float
	String
	Array
	Object
)

// String returns the name that JSON.TYPE uses.
func (k Kind) String() string {
	return [...]string{"null", "boolean", "integer", "number", "string", "array", "object"}[k]
}

// IsNumber reports whether k is Integer or Float.
func (k Kind) IsNumber() bool { return k == Integer || k == Float }

// IsContainer reports whether k is Array or Object.
func (k Kind) IsContainer() bool { return k == Array || k == Object }

// KindOf returns the type of a JSON value from its canonical text, without validating it. A number is a Float if it has
// a decimal point or an exponent.
func KindOf(text []byte) Kind {
	if len(text) == 0 {
		return Null
	}
	switch text[0] {
	case 'n':
		return Null
	case 't', 'f':
		return Boolean
	case '"':
		return String
	case '[':
		return Array
	case '{':
		return Object
	}
	for _, b := range text {
		if b == '.' || b == 'e' {
			return Float
		}
	}
	return Integer
}

// Inside returns a string, array or object without its quotes or brackets.
func Inside(text []byte) []byte {
	if len(text) < 2 {
		return nil
	}
	return text[1 : len(text)-1 : len(text)-1]
}

var isStructural = [256]bool{'"': true, ',': true, '[': true, ']': true, '{': true, '}': true}

// EntryEnd returns the end of the array element or object member that begins at i in comma-separated JSON text: the
// position of the next comma outside of strings and nested containers, or the end of the text.
func EntryEnd(list []byte, i int) int {
	for depth := 0; i < len(list); i++ {
		switch b := list[i]; {
		case !isStructural[b]:
		case b == '"':
			i = StringEnd(list, i) - 1
		case b == '[' || b == '{':
			depth++
		case b != ',':
			depth--
		case depth == 0:
			return i
		}
	}
	return len(list)
}

// Depth returns how many arrays and objects are nested in a value; zero for a scalar.
func Depth(text []byte) (deepest int) {
	for i, depth := 0, 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = StringEnd(text, i) - 1
		case '[', '{':
			depth++
			deepest = max(deepest, depth)
		case ']', '}':
			depth--
		}
	}
	return deepest
}
