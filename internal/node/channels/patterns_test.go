package channels

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/store/syntax"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestIndexFindsEachMatchingPatternOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(require.Seed(t), 0))
	draw := func(parts ...string) (text string) {
		for range rng.IntN(6) {
			text += parts[rng.IntN(len(parts))]
		}
		return text
	}
	var index patternIndex
	patterns, matches := map[string]bool{}, 0
	for range 3000 {
		pattern := draw("aa", "ab", "abab", "*", "*", "?", "[ab]", "[^a", "]", `\`, `\*`)
		index.add(pattern)
		patterns[pattern] = true
		all := slices.Sorted(maps.Keys(patterns))
		if len(all) > 100 {
			removed := all[rng.IntN(len(all))]
			index.remove(removed)
			delete(patterns, removed)
		}
		channel := []byte(draw("aa", "ab", "abab", "b", "*", "]", `\`))
		misses := func(pattern string) bool { return !syntax.Matches([]byte(pattern), channel) }
		got := slices.DeleteFunc(slices.Sorted(index.candidates(channel)), misses)
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(patterns)), misses)
		if !slices.Equal(got, want) {
			t.Fatalf("channel %q: got %q, want %q", channel, got, want)
		}
		matches += len(want)
	}
	for pattern := range patterns {
		index.remove(pattern)
	}
	if left := len(index.lists) + len(index.scanned) + len(index.places); left > 0 || matches == 0 {
		t.Errorf("%d entries are left after %d matches, want none after some", left, matches)
	}
}

func TestPublishComparesFewOfManyPatterns(t *testing.T) {
	const patterns, mostCompared = 20_000, 50
	for _, format := range []string{"room:%d:*", "*:%d:events", "*m:%d:e*"} {
		var index patternIndex
		for i := range patterns {
			index.add(fmt.Sprintf(format, i))
		}
		for i := range patterns {
			channel := fmt.Appendf(nil, "room:%d:events", i)
			if compared := len(slices.Collect(index.candidates(channel))); compared > mostCompared {
				t.Fatalf("%s: %s is compared with %d patterns, want at most %d", format, channel, compared, mostCompared)
			}
		}
	}
}

// Comparing all patterns of all nodes would exceed the budget, and so give an inexact count.
func TestManyPatternsOnAllNodesAreCountedExactly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMesh(t)
		for _, n := range m.nodes[1:] {
			for i := range 20_000 {
				n.Subscribe(Pattern, fmt.Sprintf("application:notifications:%d:*", i), listener(0))
			}
			n.AwaitAnnounced()
		}
		m.want(1, "application:notifications:777:mail", 3)
		m.want(1, "application:notifications:none:mail", 0)
	})
}
