package str

import (
	"fmt"
	"testing"
)

// TestDigest compares hashes of the bytes 0, 1, 2 ... with those of the reference implementation, around the lengths at which the
// algorithm changes.
func TestDigest(t *testing.T) {
	data := make([]byte, 5000)
	for i := range data {
		data[i] = byte(i)
	}
	for _, tt := range []struct {
		size int
		want uint64
	}{
		{0, 0x2d06800538d394c2},
		{1, 0xc44bdff4074eecdb},
		{3, 0x5f4299fc161c9cbb},
		{4, 0x60dab036a58211f2},
		{8, 0x3a1c2d7c85af88f8},
		{9, 0xe9612598145bb9dc},
		{16, 0x8355e3a6f61770db},
		{17, 0x9ef341a99de37328},
		{32, 0x3523581fe96e4c05},
		{33, 0xe68c56ba88991e58},
		{128, 0x85c6174c7ff4c46b},
		{129, 0xec7642b431ba3e5a},
		{240, 0x375a384d957fe865},
		{241, 0x02e8cd95421c6d02},
		{1024, 0xa870f92984398d22},
		{1025, 0x78c86e91ee939852},
		{5000, 0x1b74bda2c82a8c7a},
	} {
		if got, want := string(digest(data[:tt.size])), fmt.Sprintf("%016x", tt.want); got != want {
			t.Errorf("%d bytes: got %s, want %s", tt.size, got, want)
		}
	}
}
