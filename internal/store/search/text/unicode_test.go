package text

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"unicode"
	"unicode/utf8"
)

// TestRulesNeverChange applies the rules to every character. The digests are those of release 0.9.0, whose indexes store
// the results, and must not follow a new version of Unicode.
func TestRulesNeverChange(t *testing.T) {
	for rules, want := range map[Rules]string{
		ASCIIRules:   "3962a723b8a7f444",
		UnicodeRules: "f59deb78f57dba8b",
	} {
		digest := sha256.New()
		var character, results []byte
		for c := range rune(unicode.MaxRune + 1) {
			character = utf8.AppendRune(character[:0], c)
			results = append(results[:0], byte(SeparatorLength(rules, character)))
			digest.Write(rules.AppendSortKey(rules.AppendLower(results, character), character))
		}
		got := fmt.Sprintf("%.8x", digest.Sum(nil))
		if got != want {
			t.Errorf("rules %d: got the digest %s, want %s", rules, got, want)
		}
	}
}
