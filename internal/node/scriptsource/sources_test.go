package scriptsource

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/lualib"
)

// numbered returns a script of 1 KiB.
func numbered(n int) []byte { return fmt.Appendf(nil, "return %1017d", n) }

func hashOf(n int) []byte { return []byte(lualib.Hash(numbered(n))) }

// cacheFor returns a cache with room for so many numbered scripts.
func cacheFor(scripts int) *Cache { return New(nil, nil, scripts*(1024+entryBytes)) }

func TestLeastRecentlyUsedScriptIsEvicted(t *testing.T) {
	c := cacheFor(3)
	for _, n := range []int{1, 2, 3, 1, 4} {
		c.remember(numbered(n))
	}
	for n, want := range map[int]bool{1: true, 2: false, 3: true, 4: true} {
		if got := c.source(hashOf(n)) != nil; got != want {
			t.Errorf("script %d: cached is %v, want %v", n, got, want)
		}
	}
}

func TestEvalDoesNotDisplaceCalledScripts(t *testing.T) {
	const room, called = 10, 4
	c := cacheFor(room)
	for n := range 100 {
		c.remember(numbered(n))
		if n < called {
			c.source(hashOf(n))
		}
	}
	if c.Len() != room {
		t.Errorf("got %d scripts, want %d", c.Len(), room)
	}
	for n := range called {
		if c.source(hashOf(n)) == nil {
			t.Errorf("script %d was evicted", n)
		}
	}
}

// Scripts that were each called once neither displace one in constant use, nor keep new ones out.
func TestCalledScriptsAreEvictedToo(t *testing.T) {
	const room = 10
	c := cacheFor(room)
	for n := range 100 {
		c.remember(numbered(n))
		if c.source(hashOf(n)) == nil || c.source(hashOf(0)) == nil || c.Len() > room {
			t.Fatalf("after script %d: it or the first is missing, or %d are too many", n, c.Len())
		}
	}
	for n := 100; n < 104; n++ {
		c.remember(numbered(n))
	}
	if c.source(hashOf(100)) == nil {
		t.Error("a new script was evicted before the old ones")
	}
}

func TestEmptyScriptIsCached(t *testing.T) {
	c := cacheFor(1)
	c.remember(nil)
	if c.source([]byte(lualib.Hash(nil))) == nil {
		t.Error("the empty script is unknown")
	}
}
