package lua_test

import (
	"errors"
	"sort"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/lua"
)

// run executes a source, and returns its results as tostring says them, or the error.
func run(t testing.TB, source string, limits lua.Limits) string {
	t.Helper()
	chunk, err := lua.Compile("test", source)
	if err != nil {
		return err.Error()
	}
	globals, methods := lua.Libraries()
	results, err := lua.New(limits, globals, methods).Run(chunk)
	if err != nil {
		return err.Error()
	}
	texts := make([]string, len(results))
	for i, v := range results {
		text, ok := v.ToText()
		if b, isBool := v.AsBool(); isBool {
			text, ok = map[bool]string{true: "true", false: "false"}[b], true
		}
		if !ok {
			text = v.Type()
		}
		texts[i] = text
	}
	return strings.Join(texts, " ")
}

var ample = lua.Limits{Steps: 1e7, Bytes: 64 << 20}

// language are sources, and what they return.
var language = []struct{ source, want string }{
	{`return 1, 0.1+0.2, 1e15, 2^53, -0.5, 1/0, 10/2`, "1 0.3 1e+15 9.007199254741e+15 -0.5 inf 5"},
	{`return 7%3, -7%3, 7%-3, 2^3^2, -2^2, not nil == true`, "1 2 -2 512 -4 true"},
	{`return "a".."b"..1 ..2, #"abc", "10"+5, "0x10"*1`, "ab12 3 15 16"},
	{`local a, b, c = (function() return 1, 2 end)() return a, b, c`, "1 2 nil"},
	{`local t = {1, 2, nil, 4, x = 5, [10] = 6, (function() return 7, 8 end)()} return #t, t.x, t[5], t[6]`, "6 5 7 8"},
	{`local f = {} for i = 1, 3 do f[i] = function() i = i + 1 return i end end return f[1](), f[1](), f[2]()`, "2 3 3"},
	{`local function sum(...) local s = 0 for _, v in ipairs({...}) do s = s + v end return s, select("#", ...) end return sum(1, 2, 3)`, "6 3"},
	{`local n = 0 repeat local done = n == 3 n = n + 1 until done return n`, "4"},
	{`for i = 10, 1, -3 do if i < 5 then return i end end`, "4"},
	{`local t = setmetatable({}, {__index = function(_, k) return k .. "!" end, __call = function(_, a) return a * 2 end}) return t.x, t(4)`, "x! 8"},
	{`local m = {__add = function(a, b) return a.n + b.n end, __eq = function() return true end, __lt = function() return true end}
	  local a, b = setmetatable({n = 1}, m), setmetatable({n = 2}, m) return a + b, a == b, a < b, a <= b`, "3 true true false"},
	{`return pcall(error, {code = 1})`, "false table"},
	{`local ok, e = pcall(function() error("x") end) return e`, "test:1: x"},
	{`local ok, e = pcall(function() error("x", 0) end) return e`, "x"},
	{`local ok, e = pcall(function() local t = nil; return t.x end) return e`, "test:1: attempt to index local 't' (a nil value)"},
	{"local t = {}\nreturn t.a.b", "test:2: attempt to index field 'a' (a nil value)"},
	{`nothing()`, "test:1: attempt to call global 'nothing' (a nil value)"},
	{`local s = "x" s:none()`, "test:1: attempt to call method 'none' (a nil value)"},
	{`return 1 + {}`, "test:1: attempt to perform arithmetic on a table value"},
	{`return 1 < "2"`, "test:1: attempt to compare number with string"},
	{`return {} .. "x"`, "test:1: attempt to concatenate a table value"},
	{`return = 1`, "test:1: unexpected symbol near '='"},
	{`for i = 1 do end`, "test:1: ',' expected near 'do'"},
	{"if x then\n\n", "test:3: 'end' expected (to close 'if' at line 1) near '<eof>'"},
	{`local t = {3, 1, 2} table.sort(t, function(a, b) return a > b end) return table.concat(t, ",")`, "3,2,1"},
	{`local t = {1, 2, 3} table.insert(t, 2, 9) table.remove(t, 1) return table.concat(t, ","), #t, unpack(t)`, "9,2,3 3 9 2 3"},
	{`return ("x=1, y=2"):gsub("(%w)=(%w)", "%2=%1")`, "1=x, 2=y 2"},
	{`return ("hello world"):find("o w"), ("hello"):find("l+"), ("key:12"):match("^(%a+):(%d+)$")`, "5 3 key 12"},
	{`return ("abc"):find("b", 1, true), ("f(a(b)c)d"):match("%b()"), ("THE (quick) fox"):find("%((%a+)%)")`, "2 (a(b)c) 5 11 quick"},
	{`local o = "" for k, v in ("a=1,b=2"):gmatch("(%w)=(%w)") do o = o .. k .. v end return o`, "a1b2"},
	{`return ("%5.2f|%-5s|%05d|%x|%q|%g|%s"):format(3.14159, "ab", 42, 255, 'a"b', 1e20, 7)`, ` 3.14|ab   |00042|ff|"a\"b"|1e+20|7`},
	{`return ("abc"):rep(3), ("abc"):reverse(), ("abc"):sub(-2), ("abc"):byte(1, -1)`, "abcabcabc cba bc 97 98 99"},
	{`return tonumber("1e3"), tonumber(" 12 "), tonumber("z", 36), tonumber("x"), tonumber("0x1F")`, "1000 12 35 nil 31"},
	{`return select(-1, 1, 2, 3), math.floor(-1.5), math.max(1, 5, 3), math.huge`, "3 -2 5 inf"},
	{`local c = coroutine.wrap(function(a) local b = coroutine.yield(a + 1) return b * 2 end) return c(1), c(10)`, "2 20"},
	{`local c = coroutine.create(function() error("x") end) local ok, e = coroutine.resume(c) return ok, e, coroutine.status(c)`, "false test:1: x dead"},
	{`local c = coroutine.create(function() coroutine.yield() end) coroutine.resume(c) return coroutine.status(c)`, "suspended"},
	{`return loadstring("return 1 + 1")()`, "2"},
	{`local function f(n) return n == 0 and 0 or 1 + f(n - 1) end return f(5000)`, "5000"},
	{"return [==[\na]]b]==], 'a\\065\\n', \"\\\"\"", "a]]b aA\n \""},
	{`-- a comment
	  --[[ a long
	  one ]] return 1`, "1"},
}

func TestLanguage(t *testing.T) {
	for _, tt := range language {
		if got := run(t, tt.source, ample); got != tt.want {
			t.Errorf("%s\ngot  %q\nwant %q", tt.source, got, tt.want)
		}
	}
}

func TestIteratorOfIPairsNeedsAnIndex(t *testing.T) {
	got := run(t, `return ipairs({})({})`, ample)
	if want := "bad argument #2 to 'ipairs' (number expected, got no value)"; !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOrderOfMathFunctions(t *testing.T) {
	const source = `local names = "" for name in pairs(math) do names = names .. name .. " " end return names`
	if a, b := run(t, source, ample), run(t, source, ample); a != b {
		t.Errorf("got two orders:\n%s\n%s", a, b)
	}
}

// TestBrokenSources leaves out a part of each source: an error has to come of it, wherever it is met, or another script.
func TestBrokenSources(t *testing.T) {
	sources := []string{`return (function(a) return (function() return ... end)() end)(1)`, `for i = 1, 2 do local f = function() for x in = end end`}
	for _, tt := range language {
		sources = append(sources, "local a, b = 1, 2 return (function(c) "+tt.source+" end)(3)")
	}
	for _, source := range sources {
		for at := range len(source) {
			for _, size := range []int{0, 1, 4, len(source) - at} {
				run(t, source[:at]+source[min(at+size, len(source)):], lua.Limits{Steps: 1e4, Bytes: 1 << 20})
			}
		}
	}
}

// TestLimits runs what would not end, or take all memory.
func TestLimits(t *testing.T) {
	limits := lua.Limits{Steps: 1e7, Bytes: 16 << 20}
	deep := strings.Repeat("(", 10_000)
	for _, tt := range []struct {
		source string
		want   error
	}{
		{`while true do end`, lua.ErrSteps},
		{`while true do pcall(function() while true do end end) end`, lua.ErrSteps},
		{`local c = coroutine.wrap(function() while true do end end) c()`, lua.ErrSteps},
		{`local s = "x" while true do s = s .. s end`, lua.ErrBytes},
		{`return ("x"):rep(1e10)`, lua.ErrBytes},
		{`local t = {} for i = 1, 1e9 do t[i] = i end`, lua.ErrBytes},
		{`local t = {} while true do t = {t, t, t, t, t, t, t, t} end`, lua.ErrBytes},
		{`return (("a"):rep(40)):find(("a-"):rep(20) .. "b")`, lua.ErrSteps},
		{`local s = ("x"):rep(1e5) while true do s:find("y", 1, true) end`, lua.ErrSteps},
		{`return (("x"):rep(1e4):gsub("x", ("y"):rep(1e4)))`, lua.ErrBytes},
		{`return ("%99d"):rep(1e4):format(unpack({}))`, errors.New("test:1: bad argument #2 to 'format' (no value)")},
		{`local function f() return f() + 1 end return f()`, errors.New("test:1: stack overflow")},
		{`return ` + deep, errors.New("test:1: chunk has too many syntax levels")},
		{`return 1` + strings.Repeat("+1", 10_000), errors.New("test:1: chunk has too many syntax levels")},
		{`return ("x"):rep(50):find(("(x"):rep(33))`, errors.New("test:1: too many captures")},
		{`local t = {} t[1e7] = 1 return #t`, nil},
	} {
		want := "0"
		if tt.want != nil {
			want = tt.want.Error()
		}
		if got := run(t, tt.source, limits); got != want {
			t.Errorf("%.80s: got %.100s, want %s", tt.source, got, want)
		}
	}
}

func BenchmarkLoop(b *testing.B) {
	chunk, _ := lua.Compile("test", `local s = 0 for i = 1, 1000 do s = s + i % 7 end return s`)
	globals, methods := lua.Libraries()
	for b.Loop() {
		if _, err := lua.New(ample, globals, methods).Run(chunk); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCalls(b *testing.B) {
	chunk, _ := lua.Compile("test", `local t = {} local function f(a, b) return a .. b end for i = 1, 1000 do t[i % 10] = f("k", i) end return #t`)
	globals, methods := lua.Libraries()
	for b.Loop() {
		if _, err := lua.New(ample, globals, methods).Run(chunk); err != nil {
			b.Fatal(err)
		}
	}
}

// TestResetStateIsLikeNew runs a chunk that outgrows the arena, with the fewest bytes that a new state needs for it.
func TestResetStateIsLikeNew(t *testing.T) {
	chunk, err := lua.Compile("test", `
		local function depth(n, ...) if n == 0 then return select('#', ...) end return 1 + depth(n - 1, n, ...) end
		local all, sum = {}, 0
		for i = 1, 300 do
			local t = {name = 'k' .. i}
			assert(t[1] == nil and t.get == nil)
			t[1], t.get = i, function() return t[1] + #t.name end
			all[i] = t
		end
		for _, t in ipairs(all) do sum = sum + t.get() end
		return sum .. ' ' .. depth(40) .. ' ' .. tostring({})`)
	if err != nil {
		t.Fatal(err)
	}
	globals, methods := lua.Libraries()
	outcome := func(s *lua.State) string {
		results, err := s.Run(chunk)
		if err != nil {
			return err.Error()
		}
		text, _ := results[0].ToText()
		return text
	}
	limits := func(bytes int) lua.Limits { return lua.Limits{Steps: ample.Steps, Bytes: bytes} }
	least := sort.Search(1<<20, func(bytes int) bool {
		return outcome(lua.New(limits(bytes), globals, methods)) != lua.ErrBytes.Error()
	})
	reused := lua.New(ample, globals, methods)
	for _, bytes := range []int{least, least, least / 2, least - 1, least} {
		reused.Reset(limits(bytes), globals, methods)
		if got, want := outcome(reused), outcome(lua.New(limits(bytes), globals, methods)); got != want {
			t.Errorf("with %d bytes: got %q, want %q", bytes, got, want)
		}
	}
}
