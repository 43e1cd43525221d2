package lcs

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

// TestCommon compares with the textbook's table of lengths, which decides as Redis does.
func TestCommon(t *testing.T) {
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	for range 2000 {
		a, b := make([]byte, r.IntN(200)), make([]byte, r.IntN(400))
		letters := 1 + r.IntN(20)
		for i := range a {
			a[i] = byte(r.IntN(letters))
		}
		for i := range b {
			b[i] = byte(r.IntN(letters))
		}
		common, matches := Common(a, b)
		if want := commonByTable(a, b); !bytes.Equal(common, want) {
			t.Fatalf("%v and %v: got %v, want %v", a, b, common, want)
		}
		total := 0
		for i, m := range matches {
			total += m.Size
			if !bytes.Equal(a[m.A:m.A+m.Size], b[m.B:m.B+m.Size]) || i > 0 && m.A+m.Size > matches[i-1].A {
				t.Fatalf("%v and %v: got matches %v", a, b, matches)
			}
		}
		if total != len(common) {
			t.Fatalf("%v and %v: matches %v have not %d bytes", a, b, matches, len(common))
		}
	}
}

func commonByTable(a, b []byte) []byte {
	length := make([][]int, len(a)+1)
	length[0] = make([]int, len(b)+1)
	for i := range a {
		length[i+1] = make([]int, len(b)+1)
		for j := range b {
			length[i+1][j+1] = max(length[i][j+1], length[i+1][j])
			if a[i] == b[j] {
				length[i+1][j+1] = length[i][j] + 1
			}
		}
	}
	common := make([]byte, length[len(a)][len(b)])
	for i, j, at := len(a), len(b), len(common); at > 0; {
		switch {
		case a[i-1] == b[j-1]:
			i, j, at = i-1, j-1, at-1
			common[at] = a[i]
		case length[i-1][j] > length[i][j-1]:
			i--
		default:
			j--
		}
	}
	return common
}

func BenchmarkCommon(b *testing.B) {
	x, y := make([]byte, 8192), make([]byte, 8192)
	for i := range x {
		x[i], y[i] = byte(rand.IntN(4)), byte(rand.IntN(4))
	}
	for b.Loop() {
		Common(x, y)
	}
}
