package lualib

import (
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/store/lua"
)

// jsonDecoder reads one JSON value. It accepts what Lua CJSON accepts, such as raw line breaks in strings, and has the
// same error messages.
type jsonDecoder struct {
	state    *lua.State
	text     string
	at       int
	maxDepth int
	// allowInvalidNumbers allows numbers that JSON does not have: hexadecimal ones, leading zeros, infinity and nan.
	allowInvalidNumbers bool
}

// jsonToken is a token of the text. Its kind is the name for it in error messages, or says what is wrong with it.
type jsonToken struct {
	kind  string
	value lua.Value
	at    int
}

const (
	jsonObject, jsonObjectEnd = "T_OBJ_BEGIN", "T_OBJ_END"
	jsonArray, jsonArrayEnd   = "T_ARR_BEGIN", "T_ARR_END"
	jsonColon, jsonComma      = "T_COLON", "T_COMMA"
	jsonString, jsonNumber    = "T_STRING", "T_NUMBER"
	jsonEnd                   = "T_END"
)

var jsonSigns = map[byte]string{
	'{': jsonObject, '}': jsonObjectEnd, '[': jsonArray, ']': jsonArrayEnd, ',': jsonComma, ':': jsonColon,
}

var jsonWords = []struct {
	word, kind string
	value      lua.Value
}{
	{"true", "T_BOOLEAN", lua.Bool(true)},
	{"false", "T_BOOLEAN", lua.Bool(false)},
	{"null", "T_NULL", lua.MarkValue(Null)},
}

// decode is Lua's cjson.decode. It parses one JSON text into Lua values, under this table's settings, and raises Lua
// CJSON's errors.
func (m jsonModule) decode(s *lua.State, arguments []lua.Value) []lua.Value {
	if len(arguments) != 1 {
		s.ArgumentError(1, "decode", "expected 1 argument")
	}
	d := jsonDecoder{
		state: s, text: s.TextArgument(arguments, 1, "decode"),
		maxDepth:            int(m.setting(s, "decode_max_depth")),
		allowInvalidNumbers: m.setting(s, "decode_invalid_numbers") != 0,
	}
	// JSON begins with an ASCII character, so these encodings have a zero among the first two bytes.
	if len(d.text) >= 2 && (d.text[0] == 0 || d.text[1] == 0) {
		s.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	v := d.value(d.next(), 0)
	if t := d.next(); t.kind != jsonEnd {
		d.fail("the end", t)
	}
	return s.Return(v)
}

// peek returns the byte that is ahead bytes after the current one, or 0 past the end. So a zero byte ends the text.
func (d *jsonDecoder) peek(ahead int) byte {
	if d.at+ahead < len(d.text) {
		return d.text[d.at+ahead]
	}
	return 0
}

func (d *jsonDecoder) fail(expected string, t jsonToken) {
	d.state.Errorf("Expected %s but found %s at character %d", expected, t.kind, t.at+1)
}

// next skips white space and reads the next JSON token for cjson.decode. Each token costs the script one step. Invalid
// input gives a token whose kind describes the problem, so that the caller can raise cjson's "Expected X but found Y".
func (d *jsonDecoder) next() jsonToken {
	d.state.Spend(1)
	for strings.IndexByte(" \t\r\n", d.peek(0)) >= 0 {
		d.at++
	}
	t, c := jsonToken{at: d.at}, d.peek(0)
	if c == 0 {
		t.kind = jsonEnd
		return t
	}
	if t.kind = jsonSigns[c]; t.kind != "" {
		d.at++
		return t
	}
	if c == '"' {
		return d.string()
	}
	for _, w := range jsonWords {
		if strings.HasPrefix(d.text[d.at:], w.word) {
			d.at += len(w.word)
			return jsonToken{w.kind, w.value, t.at}
		}
	}
	digits := c == '-' || '0' <= c && c <= '9'
	if !digits && !(d.allowInvalidNumbers && d.beginsInvalidNumber()) {
		t.kind = "invalid token"
		return t
	}
	n, length := lua.LeadingNumber(d.text[d.at:])
	if length == 0 || !d.allowInvalidNumbers && d.beginsInvalidNumber() {
		t.kind = "invalid number"
		return t
	}
	d.at += length
	return jsonToken{jsonNumber, lua.Number(n), t.at}
}

// beginsInvalidNumber reports whether the text continues with a number that JSON forbids but cjson accepts with
// decode_invalid_numbers: hexadecimal, with a leading zero or plus sign, inf or nan.
func (d *jsonDecoder) beginsInvalidNumber() bool {
	rest := strings.TrimPrefix(d.text[d.at:], "-")
	if strings.HasPrefix(rest, "0") && len(rest) > 1 {
		return rest[1]|0x20 == 'x' || '0' <= rest[1] && rest[1] <= '9'
	}
	prefix := strings.ToLower(rest[:min(len(rest), 3)])
	return d.peek(0) == '+' || prefix == "inf" || prefix == "nan"
}

// value converts the JSON value that begins with token t to a Lua value, or raises a Lua error. depth is the number of
// objects and arrays around it, and its limit bounds the recursion.
func (d *jsonDecoder) value(t jsonToken, depth int) lua.Value {
	switch t.kind {
	case jsonObject, jsonArray:
		if depth++; depth > d.maxDepth {
			d.state.Errorf("Found too many nested data structures (%d) at character %d", depth, d.at)
		}
		if t.kind == jsonObject {
			return d.object(depth)
		}
		return d.array(depth)
	}
	// Only punctuation, the end and invalid tokens have no value. JSON's null is the marker Null, not Lua's nil.
	if t.value.IsNil() {
		d.fail("value", t)
	}
	return t.value
}

// object reads a JSON object after its opening brace, and returns it as a Lua table, for cjson.decode. A syntax error
// raises a Lua error, so d.fail does not return.
func (d *jsonDecoder) object(depth int) lua.Value {
	object := d.state.NewTable(0, 0)
	t := d.next()
	if t.kind == jsonObjectEnd {
		return lua.TableValue(object)
	}
	for {
		if t.kind != jsonString {
			d.fail("object key string", t)
		}
		key := t.value
		if t = d.next(); t.kind != jsonColon {
			d.fail("colon", t)
		}
		object.Set(d.state, key, d.value(d.next(), depth))
		if t = d.next(); t.kind == jsonObjectEnd {
			return lua.TableValue(object)
		}
		if t.kind != jsonComma {
			d.fail("comma or object end", t)
		}
		t = d.next()
	}
}

// array reads a JSON array after its opening bracket, and returns it as a Lua table with indexes from 1, for
// cjson.decode. A syntax error raises a Lua error, so d.fail does not return.
func (d *jsonDecoder) array(depth int) lua.Value {
	array := d.state.NewTable(0, 0)
	t := d.next()
	if t.kind == jsonArrayEnd {
		return lua.TableValue(array)
	}
	for i := 1; ; i++ {
		array.Set(d.state, lua.Int(i), d.value(t, depth))
		if t = d.next(); t.kind == jsonArrayEnd {
			return lua.TableValue(array)
		}
		if t.kind != jsonComma {
			d.fail("comma or array end", t)
		}
		t = d.next()
	}
}

// string reads a quoted JSON string and resolves its escapes, for cjson.decode. A string without escapes needs no
// buffer. For an invalid string, the token's kind describes the problem.
func (d *jsonDecoder) string() jsonToken {
	begin := d.at
	d.at++
	var text []byte // nil until the first escape; then it holds the text before position from
	for from := d.at; ; {
		switch d.peek(0) {
		case 0:
			return jsonToken{kind: "unexpected end of string", at: d.at}
		case '"':
			d.at++
			if text == nil {
				return jsonToken{jsonString, d.state.Substring(d.text[from : d.at-1]), begin}
			}
			return jsonToken{jsonString, d.state.String(string(append(text, d.text[from:d.at-1]...))), begin}
		case '\\':
			// Older nodes charge the rest of the input to the script's memory limit. LegacyCosts does the same.
			if text == nil && d.state.LegacyCosts {
				d.state.Alloc(len(d.text) - begin)
			}
			// The buffer is shorter than the input, and the finished string counts toward the script's memory.
			text = append(text, d.text[from:d.at]...)
			var problem string
			if text, problem = d.escape(text); problem != "" {
				return jsonToken{kind: problem, at: d.at}
			}
			from = d.at
		default:
			d.at++
		}
	}
}

// escape reads the JSON escape sequence at the current backslash, and appends the character for which it stands to
// text. For an invalid sequence, it returns cjson's description as problem.
func (d *jsonDecoder) escape(text []byte) (longer []byte, problem string) {
	c := d.peek(1)
	if c == 'u' {
		r, length := d.unicode()
		if length == 0 {
			return nil, "invalid unicode escape code"
		}
		d.at += length
		return utf8.AppendRune(text, r), ""
	}
	at := strings.IndexByte(`"\/bfnrt`, c)
	if at < 0 {
		return nil, "invalid escape code"
	}
	d.at += 2
	return append(text, "\"\\/\b\f\n\r\t"[at]), ""
}

// unicode reads an escape such as \u00e4, or two of them that are a surrogate pair. length is how many bytes they take,
// or 0 if they are invalid.
func (d *jsonDecoder) unicode() (r rune, length int) {
	const one = len(`\u0000`)
	r, ok := d.hex(2)
	if !ok || !utf16.IsSurrogate(r) {
		return r, map[bool]int{true: one}[ok]
	}
	second, ok := d.hex(one + 2)
	if r = utf16.DecodeRune(r, second); !ok || d.peek(one) != '\\' || d.peek(one+1) != 'u' || r == utf8.RuneError {
		return 0, 0
	}
	return r, 2 * one
}

// hex reads four hexadecimal digits, from ahead bytes after the current one.
func (d *jsonDecoder) hex(ahead int) (r rune, ok bool) {
	for i := range 4 {
		digit := strings.IndexByte(hexDigits, d.peek(ahead+i)|0x20)
		if digit < 0 {
			return 0, false
		}
		r = r<<4 | rune(digit)
	}
	return r, true
}
