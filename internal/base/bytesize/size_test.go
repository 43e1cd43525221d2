package bytesize_test

import (
	"math"
	"testing"

	"github.com/katakv/katakv/internal/base/bytesize"
)

func TestParseBytes(t *testing.T) {
	tests := []struct {
		text string
		want int64 // -1 for an error
	}{
		{"0", 0},
		{"4096", 4096},
		{"1B", 1},
		{"64MiB", 64 << 20},
		{"64 mib", 64 << 20},
		{"1.5GiB", 3 << 29},
		{"10MB", 10e6},
		{"2TiB", 2 << 40},
		{"9223372036854775807", math.MaxInt64},
		{"9223372036854775808", -1},
		{"8388608TiB", -1},
		{"-1", -1},
		{"-0.5KiB", -1},
		{"NaN", -1},
		{"InfB", -1},
		{"", -1},
		{"MiB", -1},
		{"5 apples", -1},
	}
	for _, test := range tests {
		got, err := bytesize.Parse(test.text)
		if test.want < 0 && err == nil || test.want >= 0 && (err != nil || got != test.want) {
			t.Errorf("bytesize.Parse(%q): got %d, %v, want %d", test.text, got, err, test.want)
		}
	}
}

func FuzzParseBytes(f *testing.F) {
	for _, s := range []string{"1", "64MiB", "1.5gb", "-3", "1e18KiB", "0x10", ""} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, err := bytesize.Parse(text)
		if err != nil {
			return
		}
		if n < 0 {
			t.Fatalf("%q became %d", text, n)
		}
		if again, err := bytesize.Parse(bytesize.Format(n)); err != nil || again != n {
			t.Fatalf("%d became %s, then %d (%v)", n, bytesize.Format(n), again, err)
		}
	})
}
