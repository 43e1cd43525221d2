package syntax_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/syntax"
)

// Whole seconds take a shortcut, which must agree with the general parser, also at the limits.
func TestParseTimeoutOfWholeSeconds(t *testing.T) {
	for _, text := range []string{"0", "1", "30", "-1", "9223372035", "9223372036", "9223372036854775807"} {
		got, gotErr := syntax.ParseTimeout([]byte(text))
		want, wantErr := syntax.ParseTimeout([]byte(text + ".0"))
		if got != want || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
			t.Errorf("%s: got %v, %v, want %v, %v", text, got, gotErr, want, wantErr)
		}
	}
}
