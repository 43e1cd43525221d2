package access_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// Releases without JSON commands stored rules for them as text. Those rules now apply.
func TestStoredRulesApplyToJSON(t *testing.T) {
	for _, tt := range []struct{ rules, allowed, denied string }{
		{"~* +@all -@json", "GET a", "JSON.DEBUG MEMORY a"},
		{"~* +@all -json.del -json.unknown", "JSON.GET a", "JSON.DEL a"},
		{"~* -@all +@read", "JSON.GET a", "JSON.SET a $ 1"},
		{"~a* -@all +@json", "JSON.MGET a a2 $", "JSON.MGET a b $"},
		{"~a %R~b +@all", "JSON.MSET a $ 1 a $ 2", "JSON.MSET a $ 1 b $ 2"},
		{"~a %W~b +@all", "JSON.ARRPOP a", "JSON.SET b $[?(@>1)] 1"}, // a filter reveals the content
	} {
		u := access.Compile(&placement.User{Name: "u", Rules: [][]byte{[]byte(tt.rules)}})
		for _, line := range []string{tt.allowed, tt.denied} {
			args := words(strings.Fields(line)...)
			spec, _ := command.Resolve(args)
			if got := outcome(u.Check(spec, args)); (got == "OK") != (line == tt.allowed) {
				t.Errorf("%s: %s gets %q", tt.rules, line, got)
			}
		}
	}
}
