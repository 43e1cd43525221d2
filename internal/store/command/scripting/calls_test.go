package scripting_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// showing is what a script needs to tell all of its results, and what tables hold.
const showing = `
local function dump(v, depth)
	if type(v) == 'string' then return string.format('%q', v) end
	if type(v) == 'number' then return string.format('%.17g', v) end
	if type(v) ~= 'table' then return (string.gsub(tostring(v), '0x%x+', '0x')) end
	if depth > 4 then return '...' end
	local o = {}
	for k, x in pairs(v) do o[#o + 1] = dump(k, depth + 1) .. '=' .. dump(x, depth + 1) end
	return '{' .. table.concat(o, ',') .. '#' .. #v .. '}'
end
local function show(...)
	local o = {}
	for i = 1, select('#', ...) do o[i] = dump((select(i, ...)), 0) end
	return o
end
return show(pcall(function() return `

// caller writes random calls of what Lua and Redis offer to scripts, most of them with odd arguments.
type caller struct{ *rand.Rand }

func (c caller) pick(texts ...string) string { return texts[c.IntN(len(texts))] }

// word is one of some words, which are divided by blanks.
func (c caller) word(texts string) string { return c.pick(strings.Fields(texts)...) }

// several writes up to n things one behind the other.
func (c caller) several(n int, write func() string) string {
	var b strings.Builder
	for range 1 + c.IntN(n) {
		b.WriteString(write())
	}
	return b.String()
}

// digits is a text that a number may be read from.
func (c caller) digits() string {
	if c.IntN(3) == 0 {
		return c.several(5, func() string {
			return c.pick("0", "1", "9", "x", "X", ".", "e", "E", "p", "+", "-", " ", "f", "a", "_", "i", "n")
		})
	}
	return c.pick("", " ", " 12 ", "12 x", "- 1", `1\0`, `12\0x`, `7\t`, c.word(`ff -ff +ff 0xff 0x -0xff ffffffffffffffff
		fffffffffffffffff zz 1e3 0x1p4 1e .5 5. . 0x.8 inf -inf nan NaN infinity 1_000 0b1 0o7 0x1.8 1e+5 --1 +-1 0x-1
		9223372036854775808 18446744073709551615 18446744073709551616 1e400 0x1P-2 0X1f 08 0x10000000000000000 101 -8000000000000000 0x1e+1 nan(12) 1e5x`))
}

func (c caller) number() string {
	if c.IntN(4) == 0 {
		size := []float64{1, 1e3, 1e10, 1e18, 1e25, 1e-5}[c.IntN(6)]
		return strconv.FormatFloat(c.NormFloat64()*size, 'g', 1+c.IntN(17), 64)
	}
	return c.word(`0 1 -1 2 3.5 -2.5 0.1 1/3 1e15 1e14 123456789012345678 2^31 2^32 2^53 2^63 2^64 -2^63
		-2^63-2048 2^64-2048 1e19 1e100 -1e100 1/0 -1/0 0/0 -(0/0) 255 256 65 128 -128 -129 65535 65536 4294967295 4294967296 1e-5 12345.678 2^31+0.5 -2^31 -2^31-1 0x7fffffff`)
}

func (c caller) value(depth int) string {
	switch c.IntN(8) {
	case 0:
		return c.word("nil true false cjson.null")
	case 1, 2:
		return c.number()
	case 3:
		return "'" + c.digits() + "'"
	case 4, 5:
		if depth > 0 {
			return c.table(depth - 1)
		}
		return c.word(`(function(...)return(...)end)(1,2) (function(...)return...end)(1,2,3) unpack({7,8,nil,9},1,4)
			select(2,5,6)`)
	}
	return c.pick(`''`, `'x'`, `'abc'`, `'a\0b'`, `'hello world'`, `'\200\255'`, `('x'):rep(120)`, `'%d'`,
		`"q'\"\\\n\r\t"`, `('ab\0'):rep(40)`)
}

func (c caller) table(depth int) string {
	return "{" + c.several(5, func() string {
		key := c.pick("", "", "", "", "a = ", "x = ", "["+c.word("1 2 3 4 5 -1 0.5 0 10 'x' true 2.0 7")+"] = ")
		return key + c.value(depth) + ", "
	}) + "}"
}

func (c caller) bytes() string {
	return c.several(9, func() string {
		n := []int{c.IntN(0xc4), c.IntN(0xc4), 0xc7 + c.IntN(57), 0x80 + c.IntN(64), 0, 1, 2}[c.IntN(7)] // no binary data
		return fmt.Sprintf(`\%03d`, n)
	})
}

func (c caller) json() string {
	return c.several(9, func() string {
		return c.pick(" ", `\n`, `\0`, `"a\nb"`, `"a\1b"`, `"a\0b"`, `"\\`, c.word(`{ } [ ] , : "a" " {"a": [1, 1 -1
			0x1F 1e5 01 - +1 .5 1. true false null nul NaN nan Infinity -inf inf "\\u00e9" "\\ud83d\\ude00" "\\ud83d" "\\uD800\\u0041" "\\x" x 1e400 123456789012345678901 "\127" "\\/" -0 infi 0xg 0x1p3 ] }`))
	})
}

func (c caller) pattern() string {
	return c.several(5, func() string {
		return c.word(`a l o . %a %w %s %d %b() %f[%w] [ ] [a-l] [^a-l] [%w_] ( ) () * + - ? ^ $ %1 % %z %x %p %% []] [^]]
			%c %u`)
	})
}

// calls write expressions, each kind of its own.
var calls = map[string]func(c caller) string{
	"numbers": func(c caller) string {
		return c.pick("tonumber('"+c.digits()+"')", "'"+c.digits()+"' + 0", "tostring("+c.number()+")",
			"tonumber('"+c.digits()+"', "+c.word("16 10 2 8 36 37 1 15.5 '16' 0 nil")+")",
			"loadstring('return "+strings.ReplaceAll(c.digits(), `\`, `\\`)+"')()",
			"tonumber("+c.number()+", "+c.word("16 10 2")+")")
	},
	"formats": func(c caller) string {
		flags := c.several(3, func() string { return c.pick("-", "+", " ", "#", "0", "") })
		sizes := c.pick("", "", "1", "5", "20") + c.pick("", "", ".", ".0", ".3", ".20")
		return "string.format('a%" + flags + sizes + c.word("d i u o x X c e E f g G s q z p") + "|', " + c.value(0) + ")"
	},
	"tables": func(c caller) string { return c.table(2) },
	"arguments": func(c caller) string {
		body := c.pick("arg", "arg.n, arg[1], arg[2]", "arg, ...", "(function() return arg end)()", "unpack(arg, 1, arg.n)")
		given := c.pick("", "1", "1, nil", "1, 2, 3", "nil, nil, 3", "'x', {}")
		return "(function(" + c.pick("...", "a, ...") + ") return " + body + " end)(" + given + ")"
	},
	"patterns": func(c caller) string {
		subject := c.pick("'hello (world) of lua 42'", "'aaa'", "'x_1 = 2'")
		return c.pick("string.find", "string.match", "string.gsub") + "(" + subject + ", '" + c.pattern() + "', " +
			c.pick("'<%0>'", "'%1'", "'%2'", "'%'", "{a = 1, l = false, o = 'Z'}", "function(...) return ... end", "1", "-2") + ")"
	},
	"json": func(c caller) string {
		return c.pick("cjson.decode('"+c.json()+"')", "cjson.encode("+c.table(3)+")", "cjson.encode("+c.value(2)+")")
	},
	"messages": func(c caller) string {
		return c.pick("cmsgpack.pack("+c.table(2)+", "+c.number()+")", "cmsgpack.unpack('"+c.bytes()+"')",
			"cmsgpack.unpack(cmsgpack.pack("+c.table(2)+"))",
			"cmsgpack.unpack_limit('"+c.bytes()+"', "+c.word("0 1 2 -1")+", "+c.word("0 1")+")")
	},
	"bits": func(c caller) string {
		function := c.word("band bor bxor bnot lshift rshift arshift rol ror bswap tohex tobit")
		return "bit." + function + "(" + c.value(0) + ", " + c.number() + ")"
	},
}

// TestCallsOfScripts compares what random calls answer with what Redis does. They are the same ones each time.
func TestCallsOfScripts(t *testing.T) {
	for kind, write := range calls {
		t.Run(kind, func(t *testing.T) {
			c := caller{rand.New(rand.NewPCG(1, 0))}
			var lines [][][]byte
			for range 500 {
				lines = append(lines, commandtest.List("eval", showing+write(c)+"\nend))", "0"))
			}
			s := commandtest.NewStore(t)
			s.MaxBytes = 1 << 20
			different := 0
			for i, want := range commandtest.AskRedis(t, lines) {
				op, err := command.Parse(lines[i])
				if err != nil {
					t.Fatal(err)
				}
				reply := s.Run(&op)
				if got := commandtest.Show(&reply); withoutNames(got) != withoutNames(want) && different < 10 {
					different++
					t.Errorf("%s\ngot  %.600s\nwant %.600s", lines[i][1][len(showing):], got, want)
				}
			}
		})
	}
}
