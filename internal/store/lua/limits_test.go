package lua_test

import (
	"errors"
	"runtime"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/lua"
)

type governor struct{ polls, maxPolls, maxBytes int }

func (g *governor) Poll() bool {
	g.polls++
	return g.polls <= g.maxPolls
}

func (g *governor) Hold(bytes int) bool { return bytes <= g.maxBytes }

// govern runs a chunk on a reused state, which has an arena.
func govern(t *testing.T, source string, g *governor) ([]lua.Value, error) {
	t.Helper()
	chunk, err := lua.Compile("test", source)
	if err != nil {
		t.Fatal(err)
	}
	globals, methods := lua.Libraries()
	s := lua.New(lua.Limits{}, globals, methods)
	s.Reset(lua.Limits{}, globals, methods)
	s.Govern(g)
	return s.Run(chunk)
}

func TestGovernorCountsWhatIsHeld(t *testing.T) {
	const prelude = `local function big() local s = ("x"):rep(1e5) return s end local t = {} `
	for source, fits := range map[string]bool{
		`for i = 1, 500 do local page = {big(), big()} end`:                                                true,
		`local n = 0 local function f() n = n + 1 return n < 500 end while ("x"):rep(1e5) and f() do end`:  true,
		`local s = big() for i = 1, 500 do t[i] = s end t.self = t for i = 1, 500 do big() end`:            true,
		`for i = 1, 200 do t[i] = i end table.sort(t, function(a, b) return ("x"):rep(1e5) and a > b end)`: true,
		`pcall(function() for i = 1, 500 do pcall(error, big()) end end)`:                                  true,
		`for i = 1, 2000 do coroutine.wrap(function() return i end)() end`:                                 true,
		`for i = 1, 500 do t[i] = big() end`:                                                               false,
		`for i = 1, 500 do t[big() .. i] = true end`:                                                       false,
		`for i = 1, 1e6 do t = {t} end`:                                                                    false,
		`for i = 1, 500 do t = setmetatable({big()}, t) end`:                                               false,
		`for i = 1, 500 do local s = big() t[i] = function() return s end end`:                             false,
		`for i = 1, 500 do t[i] = big():gmatch("x") end`:                                                   false,
		`local s = big() for i = 1, 500 do t[i] = s end table.concat(t)`:                                   false,
		`local function f(n) return n > 0 and {big(), f(n - 1)} and 1 end f(500)`:                          false,
		`local function f(n, ...) return n > 0 and f(n - 1, big(), ...) end f(500)`:                        false,
		`local function f(n) for _ in ipairs{big()} do return n > 0 and f(n - 1) end end f(500)`:           false,
		`for i = 1, 100 do coroutine.wrap(function() local s = big() coroutine.yield() end)() end`:         false,
	} {
		_, err := govern(t, prelude+source, &governor{maxPolls: 1e9, maxBytes: 4 << 20})
		if fits && err != nil || !fits && !errors.Is(err, lua.ErrStopped) {
			t.Errorf("%s: got %v, although fits is %t", source, err, fits)
		}
	}
}

func TestSubstringsDoNotKeepTheirSources(t *testing.T) {
	source := `local t = {} for i = 1, 100 do t[i] = ("x"):rep(1e6):sub(1, 3) end return t`
	results, err := govern(t, source, &governor{maxPolls: 1e9, maxBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	if text, _ := results[0].AsTable().Index(50).AsString(); text != "xxx" || stats.HeapAlloc > 50<<20 {
		t.Errorf("got %q, with a heap of %d MiB", text, stats.HeapAlloc>>20)
	}
}

func TestGovernorStopsEndlessLoops(t *testing.T) {
	for _, source := range []string{
		`while true do end`, `repeat until false`, `while true do pcall(function() while true do end end) end`,
		`coroutine.resume(coroutine.create(function() while true do end end))`, `table.insert({}, -2^31, 1)`,
		`return (("a"):rep(40)):find(("a-"):rep(20) .. "b")`,
	} {
		if _, err := govern(t, source, &governor{maxPolls: 100, maxBytes: 1 << 20}); !errors.Is(err, lua.ErrStopped) {
			t.Errorf("%s: got %v", source, err)
		}
	}
}

func TestLoopConditionsCostSteps(t *testing.T) {
	terms := strings.Repeat("i + ", 100)
	for _, loop := range []string{"while " + terms + "0 < 1e5 do i = i + 1 end", "repeat i = i + 1 until " + terms + "0 > 1e5"} {
		if got := run(t, "local i = 0 "+loop, lua.Limits{Steps: 50_000, Bytes: 1 << 20}); got != lua.ErrSteps.Error() {
			t.Errorf("%.30s: 1,000 iterations of 100 terms take fewer than 50,000 steps: %s", loop, got)
		}
	}
}
