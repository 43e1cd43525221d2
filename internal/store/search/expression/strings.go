package expression

import (
	"math"
	"strings"

	"github.com/katakv/katakv/internal/base/cast"
	"github.com/katakv/katakv/internal/store/syntax"
)

// caseFunction maps one ASCII alphabet to the other. Like all string functions of Redis, it works on bytes.
func caseFunction(from, to byte) function {
	return unary(".", func(v Value) Value {
		if v.kind != KindString {
			return Null()
		}
		text := []byte(v.text)
		for i, c := range text {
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

// contains counts occurrences, including those that overlap. Knuth-Morris-Pratt keeps the time linear.
func contains(args []Value) (Value, error) {
	text, substring := args[0].text, args[1].text
	if substring == "" {
		return Number(float64(len(text) + 1)), nil
	}
	border := make([]int32, len(substring)+1) // by the length of a prefix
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

// substring takes an offset and a length. Each counts from the end if it is negative.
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

// split cuts a string at any of the separators, trims the parts, and drops empty ones.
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
