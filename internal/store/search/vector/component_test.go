package vector

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"
)

func TestNarrowComponentsRoundTrip(t *testing.T) {
	for _, narrow := range []Type{Float16, BFloat16, Int8, Uint8} {
		for bits := range 1 << (8 * narrow.Bytes()) {
			declared := binary.LittleEndian.AppendUint16(nil, uint16(bits))[:narrow.Bytes()]
			n := Float32.decode(Spec{Narrow: narrow, Dim: 1}.AppendWidened(nil, declared), 0)
			if math.IsNaN(n) || math.IsInf(n, 0) {
				continue
			}
			if got, fits := narrow.Encode(nil, n); !fits || !bytes.Equal(got, declared) {
				t.Fatalf("%v %x is %g, which becomes %x, %t", narrow, declared, n, got, fits)
			}
		}
	}
}

func TestComponentsAreRounded(t *testing.T) {
	const unfit = 12345
	for _, c := range []struct {
		to      Type
		n, want float64
	}{
		{Float16, 0.1, 0.0999755859375},
		{Float16, 2049, 2048},
		{Float16, 2051, 2052},
		{Float16, 65519, 65504},
		{Float16, 65520, unfit},
		{Float16, -1e300, unfit},
		{Float16, 4e-8, 0x1p-24},
		{Float16, 2e-8, 0},
		{BFloat16, 0.1, 0.10009765625},
		{BFloat16, 257, 256},
		{BFloat16, 259, 260},
		{BFloat16, 1e39, unfit},
		{Float32, 1e39, unfit},
		{Int8, -128, -128},
		{Int8, 128, unfit},
		{Int8, 1.5, unfit},
		{Uint8, 255, 255},
		{Uint8, 256, unfit},
		{Uint8, -1, unfit},
	} {
		got := float64(unfit)
		if encoded, fits := c.to.Encode(nil, c.n); fits {
			got = c.to.decode(encoded, 0)
		}
		if got != c.want {
			t.Errorf("%g as %v: got %g, want %g", c.n, c.to, got, c.want)
		}
	}
}
