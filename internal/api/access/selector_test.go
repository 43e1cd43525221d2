package access

import (
	"testing"

	"github.com/katakv/katakv/internal/store/syntax"
)

// TestPatterns compares how keys are matched with what the rules of KEYS say.
func TestPatterns(t *testing.T) {
	texts := []string{"", "*", "a*", "app:*", "a**", "*a", "a*b*", "a?*", `a\*`, `a\**`, "[ab]*", "[*", "a", "app:\xff*"}
	keys := []string{"", "a", "ab", "a*", "app:", "app:1", "app", "ba", "b", "*", "[", "app:\xff\x00", `a\`, `a\x`}
	for _, text := range texts {
		p := newPattern(text, readAndWrite)
		for _, key := range keys {
			if got, want := p.matches([]byte(key)), syntax.Matches([]byte(text), []byte(key)); got != want {
				t.Errorf("%q, %q: got %t, want %t", text, key, got, want)
			}
		}
	}
}
