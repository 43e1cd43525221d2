package lualib

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func liveBytes() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func mustCompile(t *testing.T, source string) *Script {
	t.Helper()
	s, err := Compile([]byte(source))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestCacheStaysWithinItsLimit compiles scripts with values in their text. The heap that stays in use is near the
// limit, and a script in constant use is compiled once.
func TestCacheStaysWithinItsLimit(t *testing.T) {
	const limit = 1 << 20
	t.Cleanup(func() { scripts = cache[*Script]{maxBytes: DefaultCacheBytes} })
	for name, body := range map[string]string{
		"tiny":      "",
		"a string":  "local v = '" + strings.Repeat("x", 4100) + "'",
		"escapes":   "local v = '" + strings.Repeat(`{\"a\":1}`, 450) + "'",
		"a comment": "--" + strings.Repeat("x", 4100),
		"numbers":   "local v = {" + strings.Repeat("12345,", 700) + "}",
		"fields":    "local v = {" + strings.Repeat("name='value',", 300) + "}",
		"calls":     strings.Repeat("redis.call('HSET', KEYS[1], 'field', 'value')\n", 90),
		"functions": strings.Repeat("do local function f(a) if a then return a + 1 end end end\n", 70),
	} {
		scripts = cache[*Script]{maxBytes: limit}
		before, hot := liveBytes(), mustCompile(t, "return 'hot'")
		for i := range 2 * limit / (len(body) + entryBytes) {
			mustCompile(t, fmt.Sprintf("%s\nreturn %d", body, i))
			if mustCompile(t, "return 'hot'") != hot {
				t.Fatalf("%s: the script in use was evicted by script %d", name, i)
			}
		}
		held := liveBytes() - before
		if held < limit/4 || held > limit*5/4 {
			t.Errorf("%s: the cache holds %d bytes, want about %d", name, held, limit)
		}
	}
}

func TestCacheKeepsOneOversizedEntry(t *testing.T) {
	c := cache[int]{maxBytes: 1000}
	c.add("first", 1, 5000)
	c.add("second", 2, 5000)
	_, first := c.get([]byte("first"))
	_, second := c.get([]byte("second"))
	if first || !second {
		t.Errorf("cached: first %v, second %v, want only the second", first, second)
	}
}
