package keyspace_test

import (
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// TestMatches has patterns whose answers were taken from Redis 7.0.15. TestSameAsRedis draws more.
func TestMatches(t *testing.T) {
	for _, tt := range []struct {
		pattern string
		match   []string
		not     []string
	}{
		{"*", []string{"", "a", "\x00\xff"}, nil},
		{"", []string{""}, []string{"a"}},
		{"**", []string{"a", "ab"}, []string{""}},
		{"a*b*c", []string{"abc", "aXbXc", "abcbc"}, []string{"ab", "abcd", "cba"}},
		{"*aab", []string{"aab", "aaab", "aabaab"}, []string{"aaba"}},
		{"a?", []string{"ab", "a?"}, []string{"a", "abc", "aé"}},
		{"[ab]", []string{"a", "b"}, []string{"c", "ab", ""}},
		{"[^ab]", []string{"c", "^"}, []string{"a", ""}},
		{"[a-c]x", []string{"bx"}, []string{"dx", "-x"}},
		{"[c-a]x", []string{"bx"}, []string{"dx"}},
		{`[\]a]`, []string{"]", "a"}, []string{`\`}},
		{"[ab", []string{"a", "b"}, []string{"[ab", "ab"}},
		{"[", nil, []string{"[", "a"}},
		{"[^", []string{"[", "a"}, []string{""}},
		{"[]a]", nil, []string{"a", "]", "a]"}},
		{"[a-]", []string{"a", "]", "_"}, []string{"-", "b"}},
		{`\*`, []string{"*"}, []string{"a", `\*`}},
		{`a\`, []string{`a\`}, []string{"a"}},
		{"[a-\xff]", []string{"a", "\xff", "0"}, []string{"b", "\xfe"}}, // bytes are signed
	} {
		for want, texts := range map[bool][]string{true: tt.match, false: tt.not} {
			for _, text := range texts {
				if got := syntax.Matches([]byte(tt.pattern), []byte(text)); got != want {
					t.Errorf("%q with %q: got %v", tt.pattern, text, got)
				}
			}
		}
	}
}

// TestSlotOfPattern holds the slot that a pattern names against the slots of what matches it.
func TestSlotOfPattern(t *testing.T) {
	for pattern, known := range map[string]bool{
		"{a}*": true, "x{a}?": true, "{a}": true, "abc": true, `\{a\}*`: true, `{a\*}[bc]`: true, `{a}\`: true, "{}{a}": true,
		"*": false, "a*": false, "{a*}": false, "{a?}x": false, "{[a]}*": false, "{a": true, "{a*": false, "{}{a}*": false, "[{]a}*": false, "*{a}": false,
	} {
		if _, got := syntax.SlotOfPattern([]byte(pattern)); got != known {
			t.Errorf("%s: got %v, want %v", pattern, got, known)
		}
	}
	rng := rand.New(rand.NewPCG(1, 2))
	draw := func(from string) []byte {
		text := make([]byte, 1+rng.IntN(7))
		for i := range text {
			text[i] = from[rng.IntN(len(from))]
		}
		return text
	}
	matched := 0
	for range 300_000 {
		pattern, key := draw(`{{}}a*?[]\^-`), draw(`{{}}a*\`)
		if at, known := syntax.SlotOfPattern(pattern); known && syntax.Matches(pattern, key) {
			if matched++; slot.Of(key) != at {
				t.Fatalf("%q matches %q, which is in slot %d, not %d", pattern, key, slot.Of(key), at)
			}
		}
	}
	if matched < 100 {
		t.Errorf("only %d patterns that name a slot have matched anything", matched)
	}
}

// KEYS is refused rather than cut short. CLUSTER GETKEYSINSLOT is given a number.
func TestListsAreBounded(t *testing.T) {
	s := commandtest.NewStore(t)
	mset := command.New("mset", []byte("a"), nil, []byte("b"), nil, []byte("c"), nil)
	s.Run(&mset)
	home := slot.In(commandtest.StoredDatabase, nil)
	for _, tt := range []struct {
		bytes, most int
		want        string
	}{
		{6, 3, `[2892 3 "\x01c\x01a\x01b"]`},
		{6, 2, `[0 2 "\x01c\x01a"]`},
		{5, 3, "ERR the keys take more than 64 MiB: use SCAN, which returns some at a time, or a narrower pattern"},
	} {
		op := keyspace.ListRange(slot.Range{First: home, Last: home}, []byte("*"), tt.bytes, tt.most)
		if reply := s.Run(&op); commandtest.Show(&reply) != tt.want {
			t.Errorf("%d keys in %d bytes: got %s, want %s", tt.most, tt.bytes, commandtest.Show(&reply), tt.want)
		}
	}
}
