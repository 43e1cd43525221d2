package lualib

import (
	"math"

	"github.com/katakv/katakv/internal/store/lua"
)

// encode is Lua's cjson.encode. It returns its one argument as JSON text, under this table's settings.
func (m jsonModule) encode(s *lua.State, arguments []lua.Value) []lua.Value {
	if len(arguments) != 1 {
		s.ArgumentError(1, "encode", "expected 1 argument")
	}
	e := jsonEncoder{
		state: s, module: m,
		digits: int(m.setting(s, "encode_number_precision")), maxDepth: int(m.setting(s, "encode_max_depth")),
	}
	e.value(arguments[0], 0)
	return s.Return(s.String(string(e.text)))
}

// jsonEncoder writes one value as JSON.
type jsonEncoder struct {
	state    *lua.State
	module   jsonModule
	text     []byte
	digits   int
	maxDepth int
}

// write appends text, and counts its memory.
func (e *jsonEncoder) write(text string) {
	e.state.Alloc(2 * len(text)) // the text grows by doubling
	e.text = append(e.text, text...)
}

// value writes a Lua value as JSON, for cjson.encode. depth is the number of tables around it. Both nil and cjson.null
// become null, and a value such as a function raises a Lua error. Each value costs the script one step, so that
// encoding counts toward its limit.
func (e *jsonEncoder) value(v lua.Value, depth int) {
	e.state.Spend(1)
	if b, ok := v.AsBool(); ok {
		e.write(map[bool]string{true: "true", false: "false"}[b])
	} else if n, ok := v.AsNumber(); ok {
		e.number(n)
	} else if text, ok := v.AsString(); ok {
		e.writeString(text)
	} else if t := v.AsTable(); t != nil {
		e.table(t, depth+1)
	} else if v.IsNil() || v.IsMark(Null) {
		e.write("null")
	} else {
		e.fail(v, "type not supported")
	}
}

func (e *jsonEncoder) fail(v lua.Value, why string) {
	e.state.Errorf("Cannot serialise %s: %s", v.Type(), why)
}

// number writes a number as JSON, with the configured precision. JSON has no NaN or infinity. For those, cjson's
// setting encode_invalid_numbers selects an error (0, "off"), the words nan and inf (1, "on"), or null (2).
func (e *jsonEncoder) number(n float64) {
	if math.IsInf(n, 0) || math.IsNaN(n) {
		word := lua.FormatNumber(n)
		if math.IsNaN(n) {
			word = "nan" // whatever its sign
		}
		switch e.module.setting(e.state, "encode_invalid_numbers") {
		case 0:
			e.fail(lua.Number(n), "must not be NaN or Inf")
		case 2:
			word = "null"
		}
		e.write(word)
		return
	}
	e.write(lua.FormatDigits(n, e.digits))
}

const hexDigits = "0123456789abcdef"

var jsonEscapes = map[byte]string{
	'"': `\"`, '\\': `\\`, '/': `\/`, '\b': `\b`, '\f': `\f`, '\n': `\n`, '\r': `\r`, '\t': `\t`,
}

// writeString writes text as a quoted JSON string, with the same escapes as Redis's lua-cjson, which include the slash
// and DEL. Bytes above 127 stay as they are.
func (e *jsonEncoder) writeString(text string) {
	// Output counts twice toward the script's memory limit, because the buffer grows by doubling. An escape adds up to
	// five bytes.
	e.state.Alloc(2 * len(text))
	e.text = append(e.text, '"')
	for i := range len(text) {
		c := text[i]
		if c >= ' ' && c != '"' && c != '\\' && c != '/' && c != 0x7f {
			e.text = append(e.text, c)
			continue
		}
		e.state.Alloc(10)
		if escape, ok := jsonEscapes[c]; ok {
			e.text = append(e.text, escape...)
			continue
		}
		e.text = append(e.text, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
	}
	e.text = append(e.text, '"')
}

// arrayLength decides whether cjson.encode writes a Lua table as an array. It returns the highest index, or -1 for an
// object if some key is not a positive integer. Missing indexes would be filled with null, so a table with too many of
// them raises an error, or becomes an object if the script has enabled that.
func (e *jsonEncoder) arrayLength(t *lua.Table) int {
	longest, items := 0.0, 0.0
	for key, _, _ := t.Next(lua.Nil); !key.IsNil(); key, _, _ = t.Next(key) {
		n, ok := key.AsNumber()
		if !ok || n < 1 || n != math.Floor(n) {
			return -1
		}
		longest = max(longest, n)
		items++
		e.state.Spend(1)
	}
	ratio, safe := e.module.setting(e.state, "sparse_ratio"), e.module.setting(e.state, "sparse_safe")
	if ratio > 0 && longest > items*ratio && longest > safe {
		if e.module.setting(e.state, "sparse_convert") == 0 {
			e.fail(lua.TableValue(t), "excessively sparse array")
		}
		return -1
	}
	return int(longest)
}

// table writes a Lua table as a JSON array if arrayLength allows that, and otherwise as an object. An empty table
// becomes {}, and numeric keys are quoted. The limit on depth also ends the recursion for a table that contains itself.
func (e *jsonEncoder) table(t *lua.Table, depth int) {
	if depth > e.maxDepth {
		e.state.Errorf("Cannot serialise, excessive nesting (%d)", depth)
	}
	if n := e.arrayLength(t); n > 0 {
		e.write("[")
		for i := 1; i <= n; i++ {
			if i > 1 {
				e.write(",")
			}
			e.value(t.Index(i), depth)
		}
		e.write("]")
		return
	}
	e.write("{")
	separator := ""
	for key, value, _ := t.Next(lua.Nil); !key.IsNil(); key, value, _ = t.Next(key) {
		e.write(separator)
		separator = ","
		if n, ok := key.AsNumber(); ok {
			e.write(`"`)
			e.number(n)
			e.write(`"`)
		} else if text, ok := key.AsString(); ok {
			e.writeString(text)
		} else {
			e.fail(key, "table key must be a number or string")
		}
		e.write(":")
		e.value(value, depth)
	}
	e.write("}")
}
