package syntax_test

import (
	"math"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/syntax"
)

// Integers take a shortcut, which must round as the general parser does and keep the sign of zero.
func TestParseDoubleOfIntegers(t *testing.T) {
	for _, text := range []string{
		"0", "-0", "7", "-7", "+7", "007", "9007199254740993", "9007199254740995", "-9007199254740993",
		"9223372036854775807", "9223372036854775808", "-9223372036854775808", "-9223372036854775809",
	} {
		want, err := strconv.ParseFloat(text, 64)
		got, ok := syntax.ParseDouble([]byte(text))
		if err != nil || !ok || math.Float64bits(got) != math.Float64bits(want) {
			t.Errorf("%s: got %v, %v, want %v, %v", text, got, ok, want, err)
		}
	}
}
