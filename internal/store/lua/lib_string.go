package lua

import (
	"math"
	"strings"
)

var stringFunctions = map[string]Native{
	"len": func(s *State, arguments []Value) []Value {
		return s.Return(Int(len(s.TextArgument(arguments, 1, "len"))))
	},
	"lower": func(s *State, arguments []Value) []Value {
		return mapBytes(s, s.TextArgument(arguments, 1, "lower"), 'A', 'Z')
	},
	"upper": func(s *State, arguments []Value) []Value {
		return mapBytes(s, s.TextArgument(arguments, 1, "upper"), 'a', 'z')
	},
	"dump": func(s *State, arguments []Value) []Value {
		s.functionArgument(arguments, 1, "dump")
		return s.Return(String("\x1bLua")) // load does not accept it
	},
	"reverse": stringReverse, "rep": stringRepeat, "sub": stringSub, "byte": stringByte, "char": stringChar,
	"find": stringFind, "match": stringMatch, "gmatch": stringGMatch, "gsub": stringGSub, "format": stringFormat,
}

// mapBytes implements Lua's string.lower and string.upper: it switches the case of the ASCII letters in the range
// from..to, by flipping bit 0x20. The temporary copy is charged to the script's memory limit too.
func mapBytes(s *State, text string, from, to byte) []Value {
	s.Alloc(len(text))
	mapped := []byte(text)
	for i, c := range mapped {
		if from <= c && c <= to {
			mapped[i] = c ^ 0x20
		}
	}
	return s.Return(s.String(string(mapped)))
}

// stringReverse implements Lua's string.reverse, on bytes. The temporary buffer is charged to the script's memory limit
// too.
func stringReverse(s *State, arguments []Value) []Value {
	text := s.TextArgument(arguments, 1, "reverse")
	s.Alloc(len(text))
	reversed := make([]byte, len(text))
	for i := range reversed {
		reversed[i] = text[len(text)-1-i]
	}
	return s.Return(s.String(string(reversed)))
}

// stringRepeat implements Lua's string.rep(text, n). It checks the script's memory limit before it builds the string,
// and first by a division, so that the product of n and the length cannot overflow.
func stringRepeat(s *State, arguments []Value) []Value {
	text, n := s.TextArgument(arguments, 1, "rep"), int(s.int32Argument(arguments, 2, "rep"))
	if n <= 0 || text == "" {
		return s.Return(String(""))
	}
	if n > math.MaxInt32/len(text) {
		panic(limitExceeded{ErrBytes})
	}
	s.Alloc(n*len(text) + stringBytes)
	return s.Return(s.newString(strings.Repeat(text, n), allocated))
}

// sliceRange converts the arguments of string.sub and string.byte to a range of positions within a text; the first is
// 1. Negative arguments count from the end. The range is empty if the returned from is above to.
func sliceRange(length, from, to int) (int, int) {
	if from < 0 {
		from = max(length+from+1, 0)
	}
	if to < 0 {
		to = max(length+to+1, 0)
	}
	return max(from, 1), min(to, length)
}

// stringSub implements Lua's string.sub(text, from, to). Positions are inclusive and begin at 1, and negative ones
// count from the end.
func stringSub(s *State, arguments []Value) []Value {
	text := s.TextArgument(arguments, 1, "sub")
	from, to := sliceRange(len(text), s.IntArgument(arguments, 2, "sub"), s.OptionalInt(arguments, 3, "sub", -1))
	if from > to {
		return s.Return(String(""))
	}
	return s.Return(s.Substring(text[from-1 : to]))
}

// stringByte implements Lua's string.byte(text, from, to): it returns the codes of those bytes as separate values. The
// usual case of one byte allocates nothing. Longer ranges have Lua's limit on the number of results, and are charged to
// the script's memory limit.
func stringByte(s *State, arguments []Value) []Value {
	text := s.TextArgument(arguments, 1, "byte")
	first := s.OptionalInt(arguments, 2, "byte", 1)
	from, to := sliceRange(len(text), first, s.OptionalInt(arguments, 3, "byte", first))
	if from > to {
		return nil
	}
	if from == to {
		return s.Return(Int(int(text[from-1])))
	}
	if to-from >= maxUnpacked {
		s.Errorf("string slice too long")
	}
	s.Alloc((to - from + 1) * valueBytes)
	var values []Value
	for _, c := range []byte(text[from-1 : to]) {
		values = append(values, Int(int(c)))
	}
	return values
}

// stringChar implements Lua's string.char: it returns the string whose bytes have the codes in the arguments.
func stringChar(s *State, arguments []Value) []Value {
	text := make([]byte, len(arguments))
	for i := range arguments {
		n := s.int32Argument(arguments, i+1, "char")
		if n < 0 || n > 255 {
			s.ArgumentError(i+1, "char", "invalid value")
		}
		text[i] = byte(n)
	}
	return s.Return(s.String(string(text)))
}

// searchStart returns the offset from which find or match searches: the third argument, which counts from 1, or from
// the end if it is negative.
func searchStart(s *State, arguments []Value, length int, function string) int {
	from := s.OptionalInt(arguments, 3, function, 1)
	if from < 0 {
		from = max(length+from+1, 0)
	}
	return min(max(from-1, 0), length)
}

// stringFind implements Lua's string.find(text, pattern, from, plain). It returns the first and last position of the
// first match, counted from 1, and then the captures, or nil. As in Lua, it is a plain substring search if plain is
// true or the pattern has no special characters. That search is charged to the script's step limit at one step for
// eight bytes.
func stringFind(s *State, arguments []Value) []Value {
	text, pattern := s.TextArgument(arguments, 1, "find"), s.TextArgument(arguments, 2, "find")
	from := searchStart(s, arguments, len(text), "find")
	if argument(arguments, 4).isTrue() || !strings.ContainsAny(untilZero(pattern), "^$*+?.([%-") {
		s.Spend((len(text) - from) / 8)
		at := strings.Index(text[from:], pattern)
		if at < 0 {
			return s.Return(Nil)
		}
		return []Value{Int(from + at + 1), Int(from + at + len(pattern))}
	}
	m := &matcher{state: s, text: text, pattern: untilZero(pattern)}
	at, end := m.find(from)
	if at < 0 {
		return s.Return(Nil)
	}
	return append([]Value{Int(at + 1), Int(end)}, m.results(at, end, false)...)
}

// stringMatch implements Lua's string.match(text, pattern, from). It returns the captures of the first match, the whole
// match if the pattern has no captures, or nil. As in Lua 5.1, a zero byte ends the pattern.
func stringMatch(s *State, arguments []Value) []Value {
	m := &matcher{
		state: s, text: s.TextArgument(arguments, 1, "match"),
		pattern: untilZero(s.TextArgument(arguments, 2, "match")),
	}
	at, end := m.find(searchStart(s, arguments, len(m.text), "match"))
	if at < 0 {
		return s.Return(Nil)
	}
	return m.results(at, end, true)
}

// stringGMatch implements Lua's string.gmatch(text, pattern). It returns an iterator function that yields the captures
// of the next match with each call.
func stringGMatch(s *State, arguments []Value) []Value {
	m := &matcher{
		state: s, text: s.TextArgument(arguments, 1, "gmatch"),
		pattern: untilZero(s.TextArgument(arguments, 2, "gmatch")),
	}
	from := 0
	s.Alloc(functionBytes)
	iterator := NewFunction("gmatch_aux", func(s *State, _ []Value) []Value {
		// Another coroutine, which has a State of its own, may call the iterator.
		m.state = s
		for ; from <= len(m.text); from++ {
			m.captures = m.captures[:0]
			if end := m.match(from, 0); end >= 0 {
				at := from
				// After an empty match the search must advance, or it would find the same match forever.
				if from = end; end == at {
					from++
				}
				return m.results(at, end, true)
			}
		}
		return nil
	})
	iterator.AsFunction().upvalues = []*cell{{arguments[0]}, {arguments[1]}} // so that a measurement finds them
	return s.Return(iterator)
}

// stringGSub implements Lua's string.gsub(text, pattern, replacement, limit). It returns the text with up to limit
// matches replaced, and their number. A pattern that begins with "^" is tried only at the start. The result is charged
// to the script's memory limit as it grows.
func stringGSub(s *State, arguments []Value) []Value {
	m := &matcher{
		state: s, text: s.TextArgument(arguments, 1, "gsub"),
		pattern: untilZero(s.TextArgument(arguments, 2, "gsub")),
	}
	replacement := argument(arguments, 3)
	switch replacement.Type() {
	case "number", "string", "function", "table":
	default:
		s.ArgumentError(3, "gsub", "string/function/table expected")
	}
	limit := s.OptionalInt(arguments, 4, "gsub", len(m.text)+1)
	anchored := strings.HasPrefix(m.pattern, "^")
	m.pattern = strings.TrimPrefix(m.pattern, "^")
	var result []byte
	at, n := 0, 0
	for n < limit {
		m.captures = m.captures[:0]
		end := m.match(at, 0)
		if end >= 0 {
			n++
			text := m.replacement(replacement, at, end)
			s.Alloc(2 * len(text))
			result = append(result, text...)
		}
		// After an empty match or none, one byte is copied, so that the loop advances. The end of the text is tried
		// too, since an empty match is possible there.
		switch {
		case end > at:
			at = end
		case at < len(m.text):
			result = append(result, m.text[at])
			at++
		default:
			at++
		}
		if at > len(m.text) || anchored {
			break
		}
	}
	s.Alloc(2 * len(m.text))
	if at < len(m.text) {
		result = append(result, m.text[at:]...)
	}
	return []Value{s.String(string(result)), Int(n)}
}

// replacement returns the text with which string.gsub replaces the match from..to. A function is called with the
// captures, a table is indexed by the first capture, and a string is a template with %0 to %9. As in Lua, a function or
// table that yields nil or false keeps the matched text.
func (m *matcher) replacement(replacement Value, from, to int) string {
	var v Value
	switch replacement.Type() {
	case "function":
		v = first(m.state.Call(replacement, m.results(from, to, true)))
	case "table":
		v = m.state.index(replacement, m.capture(0, from, to), nil)
	default:
		text, _ := replacement.ToText()
		return m.expand(text, from, to)
	}
	if !v.isTrue() {
		return m.text[from:to]
	}
	text, ok := v.ToText()
	if !ok {
		m.state.Errorf("invalid replacement value (a %s)", v.Type())
	}
	return text
}

// expand fills in the replacement template of string.gsub for the match from..to: %1 to %9 become captures, and %0 the
// whole match. Any other character after a percent sign stands for itself.
func (m *matcher) expand(text string, from, to int) string {
	if !strings.Contains(text, "%") {
		return text
	}
	var b []byte
	for i := 0; i < len(text); i++ {
		if text[i] != '%' {
			b = append(b, text[i])
			continue
		}
		i++
		c := byte(0) // for a trailing "%", Lua reads the zero byte that terminates the C string
		if i < len(text) {
			c = text[i]
		}
		switch {
		case c == '0':
			m.state.Alloc(to - from)
			b = append(b, m.text[from:to]...)
		case isDigit(c):
			captured, _ := m.capture(int(c-'1'), from, to).ToText()
			b = append(b, captured...)
		default:
			b = append(b, c)
		}
	}
	return string(b)
}
