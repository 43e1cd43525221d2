package lualib

import (
	"math"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/store/lua"
)

// Null stands for JSON's null in scripts, since a Lua table cannot hold nil.
var Null = &lua.Mark{Text: "userdata: (nil)"}

// jsonModule is a table of the functions of cjson. Its value is a prefix for the names of its settings: empty for the
// global cjson, and different for each table that cjson.new returns, since each has its own settings.
type jsonModule string

// jsonSettings are the defaults.
var jsonSettings = map[string]float64{
	"encode_max_depth": 1000, "decode_max_depth": 1000, "encode_number_precision": 14, "encode_keep_buffer": 1,
	"encode_invalid_numbers": 0, "decode_invalid_numbers": 1, "sparse_convert": 0, "sparse_ratio": 2, "sparse_safe": 10,
}

// functions returns the functions of one cjson table for Lua scripts, by name: encode, decode, new, and one for each
// setting. As in Lua CJSON, those change a setting if they get an argument, and return its current value.
func (m jsonModule) functions() map[string]lua.Native {
	return map[string]lua.Native{
		"encode": m.encode, "decode": m.decode, "new": newJSONModule,
		"encode_max_depth":        m.numberSetting("encode_max_depth", math.MaxInt32),
		"decode_max_depth":        m.numberSetting("decode_max_depth", math.MaxInt32),
		"encode_number_precision": m.numberSetting("encode_number_precision", 16),
		"encode_keep_buffer":      m.wordSetting("encode_keep_buffer", "off", "on"),
		"encode_invalid_numbers":  m.wordSetting("encode_invalid_numbers", "off", "on", "null"),
		"decode_invalid_numbers":  m.wordSetting("decode_invalid_numbers", "off", "on"),
		"encode_sparse_array": func(s *lua.State, arguments []lua.Value) []lua.Value {
			const function = "encode_sparse_array"
			checkArgumentCount(s, arguments, 3, function)
			return []lua.Value{
				m.setWord(s, argument(arguments, 1), function, "sparse_convert", "off", "on"),
				m.setNumber(s, arguments, 2, function, "sparse_ratio", 0, math.MaxInt32),
				m.setNumber(s, arguments, 3, function, "sparse_safe", 0, math.MaxInt32),
			}
		},
	}
}

// newJSONModule is Lua's cjson.new. It returns another cjson table with settings of its own. All settings are kept in
// one map of the interpreter state, so each table gets a serial number as the prefix of its setting names.
func newJSONModule(s *lua.State, _ []lua.Value) []lua.Value {
	n := s.Settings["modules"] + 1
	saveSetting(s, "modules", n)
	functions := jsonModule(strconv.Itoa(int(n)) + " ").functions()
	t := s.NewTable(0, len(functions)+len(jsonFields))
	s.Alloc(len(functions) * functionBytes)
	s.Retain(len(functions) * functionBytes)
	lua.Register(t, functions)
	addJSONFields(t)
	return s.Return(lua.TableValue(t))
}

// functionBytes is about the memory that one function of such a table takes.
const functionBytes = 200

// jsonFields are the constants of a module.
var jsonFields = map[string]lua.Value{
	"null": lua.MarkValue(Null), "_NAME": lua.Constant("cjson"), "_VERSION": lua.Constant("2.1.0"),
}

func addJSONFields(module *lua.Table) {
	lua.SetFields(module, jsonFields, func(_ string, v lua.Value) lua.Value { return v })
}

// setting returns the value that the script has set, or the default.
func (m jsonModule) setting(s *lua.State, name string) float64 {
	if chosen, ok := s.Settings[string(m)+name]; ok {
		return chosen
	}
	return jsonSettings[name]
}

func saveSetting(s *lua.State, name string, value float64) {
	if s.Settings == nil {
		s.Settings = make(map[string]float64)
	}
	s.Settings[name] = value
}

// checkArgumentCount raises an error if there are more than n arguments.
func checkArgumentCount(s *lua.State, arguments []lua.Value, n int, function string) {
	if len(arguments) > n {
		s.ArgumentError(n+1, function, "found too many arguments")
	}
}

// numberSetting returns a function that sets a number from 1 to most, if it gets one, and returns the current value.
func (m jsonModule) numberSetting(name string, most int) lua.Native {
	return func(s *lua.State, arguments []lua.Value) []lua.Value {
		checkArgumentCount(s, arguments, 1, name)
		return s.Return(m.setNumber(s, arguments, 1, name, name, 1, most))
	}
}

// setNumber implements a numeric setting of Lua's cjson. If the n-th argument is present, it must be an integer from
// least to most, and becomes the setting called name. The result is the setting's current value. function is the name
// for error messages.
func (m jsonModule) setNumber(
	s *lua.State, arguments []lua.Value, n int, function, name string, least, most int,
) lua.Value {
	if !argument(arguments, n).IsNil() {
		value := s.IntArgument(arguments, n, function)
		if value < least || value > most {
			s.ArgumentError(1, function, "expected integer between "+strconv.Itoa(least)+" and "+strconv.Itoa(most))
		}
		saveSetting(s, string(m)+name, float64(value))
	}
	return lua.Number(m.setting(s, name))
}

// wordSetting returns a function that sets one of some words, if it gets one, and returns the current word. The first
// two words are the same as false and true.
func (m jsonModule) wordSetting(name string, words ...string) lua.Native {
	return func(s *lua.State, arguments []lua.Value) []lua.Value {
		checkArgumentCount(s, arguments, 1, name)
		return s.Return(m.setWord(s, argument(arguments, 1), name, name, words...))
	}
}

// setWord implements a setting of Lua's cjson whose value is one of words, such as "off", "on" and "null". Unless v is
// nil, it stores the position of v in words; false and true mean the first two. It returns the current value as cjson
// does: a boolean for the first two words, else the word.
func (m jsonModule) setWord(s *lua.State, v lua.Value, function, name string, words ...string) lua.Value {
	if chosen, ok := v.AsBool(); ok {
		saveSetting(s, string(m)+name, map[bool]float64{true: 1}[chosen])
	} else if !v.IsNil() {
		word := s.TextArgument([]lua.Value{v}, 1, function)
		i := slices.Index(words, word)
		if i < 0 {
			s.ArgumentError(1, function, "invalid option '"+word+"'")
		}
		saveSetting(s, string(m)+name, float64(i))
	}
	if chosen := int(m.setting(s, name)); chosen > 1 {
		return s.String(words[chosen])
	}
	return lua.Bool(m.setting(s, name) == 1)
}
