package expression

import (
	"math"
	"strings"

	"github.com/katakv/katakv/internal/base/cast"
	"github.com/katakv/katakv/internal/store/syntax"
)

// caseFunction returns the expression function lower or upper. It maps the 26 ASCII letters that begin at from to those
// that begin at to, and yields null for a value that is no string. Like all string functions of Redis, it works on
// bytes. Its one argument may be of any kind (".").
func caseFunction(from, to byte) function {
	return unary(".", func(v Value) Value {
		if v.kind != KindString {
			return Null()
		}
		text := []byte(v.text)
		for i, c := range text {
			// Bytes below from wrap around, so one comparison tests both bounds.
			if c-from < 26 {
				text[i] = c - from + to
			}
		}
		return String(string(text))
	})
}

func startsWith(args []Value) (Value, error) {
	return Boolean(strings.HasPrefix(args[0].text, args[1].text)), nil
}

// contains is the expression function contains(text, substring). It counts occurrences, including those that overlap.
// Knuth-Morris-Pratt keeps the time linear.
func contains(args []Value) (Value, error) {
	text, substring := args[0].text, args[1].text
	if substring == "" {
		return Number(float64(len(text) + 1)), nil
	}
	border := make([]int32, len(substring)+1) // for each prefix, the length of its longest border
	advance := func(matched int32, c byte) int32 {
		for matched > 0 && substring[matched] != c {
			matched = border[matched]
		}
		if substring[matched] == c {
			matched++
		}
		return matched
	}
	for i := 1; i < len(substring); i++ {
		border[i+1] = advance(border[i], substring[i])
	}
	var count, matched int32
	for i := range len(text) {
		if matched = advance(matched, text[i]); int(matched) == len(substring) {
			count, matched = count+1, border[matched]
		}
	}
	return Number(float64(count)), nil
}

// substring is the expression function substr(text, offset, length), in bytes. A negative offset counts from the end of
// the text, and a negative length leaves out that many bytes at the end. The result is a copy, so that it does not keep
// a long text in memory.
func substring(args []Value) (Value, error) {
	position := func(v Value, size int) int {
		n := cast.Int64(min(v.number(), math.MaxInt32))
		if n < 0 {
			n += int64(size)
		}
		return int(min(n, int64(size)))
	}
	text := args[0].text
	start := position(args[1], len(text))
	if start < 0 {
		return String(""), nil
	}
	text = text[start:]
	return String(strings.Clone(text[:max(0, position(args[2], len(text)))])), nil
}

// format is the expression function format(pattern, ...). It replaces each %s by the next argument, or by "(null)" for
// a null one, and %% by a percent sign. The size is checked while the result grows, because one call can repeat a large
// string many times.
func format(args []Value) (Value, error) {
	var out strings.Builder
	for rest := args[0].text; out.Len() <= MaxComputedBytes; {
		literal, verb, found := strings.Cut(rest, "%")
		out.WriteString(literal)
		switch {
		case !found:
			return String(out.String()), nil
		case strings.HasPrefix(verb, "%"):
			out.WriteByte('%')
		case !strings.HasPrefix(verb, "s"):
			return Value{}, syntax.Invalidf("Unknown format specifier; format accepts %%s and %%%%")
		case len(args) == 1:
			return Value{}, syntax.Invalidf("Not enough arguments for format")
		default:
			if args = args[1:]; !args[0].Exists() {
				out.WriteString("(null)")
			}
			out.WriteString(args[0].Text())
		}
		rest = verb[1:]
	}
	return Value{}, ErrTooLarge
}

// split is the expression function split(text, separators, trim). It cuts the text at any byte of separators, by
// default a comma. It strips the bytes of trim, by default a space, from both ends of each part, and returns the list
// of the parts that are not empty.
func split(args []Value) (Value, error) {
	separates, trims := byteSet(optional(args, 1, ",")), byteSet(optional(args, 2, " "))
	text := args[0].text
	return List(func(yield func(Value) bool) {
		start, end := 0, 0 // the current part, trimmed
		for i := 0; i <= len(text); i++ {
			switch {
			case i == len(text) || separates[text[i]]:
				if start < end && !yield(String(text[start:end])) {
					return
				}
				start = i + 1
			case !trims[text[i]]:
				end = i + 1
			// A byte to trim at the start of the part. One at its end is trimmed by not advancing end.
			case start == i:
				start++
			}
		}
	}), nil
}

func byteSet(members string) (set [256]bool) {
	for i := range len(members) {
		set[members[i]] = true
	}
	return set
}
