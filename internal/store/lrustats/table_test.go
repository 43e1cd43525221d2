package lrustats_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/store/lrustats"
)

const noon = 1_790_000_000_000

func hash(i int) uint32 { return lrustats.Hash(0, fmt.Appendf(nil, "user:%d", i)) }

func TestUse(t *testing.T) {
	table := lrustats.New(10, noon)
	if use, known := table.Of(hash(1), noon+90_000); known || use.Idle < 89_000 || use.Frequency != 4 {
		t.Errorf("of a key without statistics: %+v, %v", use, known)
	}
	table.Use(hash(1), noon+1000, 0)
	table.Use(hash(1), noon+2000, 0)
	if use, known := table.Of(hash(1), noon+5000); !known || use.Idle < 2900 || use.Idle > 3100 || use.Frequency != 6 {
		t.Errorf("after two uses: %+v, %v", use, known)
	}
	if use, _ := table.Of(hash(1), noon); use.Idle != 0 {
		t.Errorf("by a clock that is behind: %+v", use)
	}
	if use, _ := table.Of(hash(1), noon+10*60_000); use.Frequency != 0 {
		t.Errorf("after ten minutes: %+v", use)
	}
	if lrustats.Hash(1, []byte("k")) == lrustats.Hash(2, []byte("k")) {
		t.Error("a key has the same hash in two databases")
	}
}

// A million uses make the counter 255, as Redis says of its own.
func TestFrequencyIsLogarithmic(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	table, uses := lrustats.New(10, noon), 0
	for _, step := range []struct {
		uses        int
		least, most uint8
	}{{100, 8, 14}, {1000, 14, 26}, {100_000, 120, 170}, {1_500_000, 250, 255}} {
		for ; uses < step.uses; uses++ {
			table.Use(hash(1), noon, rng.Uint64())
		}
		if use, _ := table.Of(hash(1), noon); use.Frequency < step.least || use.Frequency > step.most {
			t.Errorf("after %d uses: %d, want %d to %d", uses, use.Frequency, step.least, step.most)
		}
	}
}

// Nearly all keys keep their statistics while the table grows with them, and the newest ones when it is full.
func TestStatisticsStay(t *testing.T) {
	table := lrustats.New(0, noon)
	const keys = 20_000
	for i := range keys {
		table = table.Grown(i)
		table.Use(hash(i), noon+int64(i)*16, 0)
	}
	known := func(from, to int) (count int) {
		for i := from; i < to; i++ {
			if _, ok := table.Of(hash(i), noon); ok {
				count++
			}
		}
		return count
	}
	if got := known(0, keys); got < keys*98/100 {
		t.Errorf("%d of %d keys have statistics", got, keys)
	}
	for i := range 10 * keys {
		table.Use(hash(keys+i), noon+int64(keys+i)*16, 0)
	}
	if got := known(10*keys, 11*keys); got < keys*95/100 {
		t.Errorf("%d of the %d newest keys have statistics", got, keys)
	}
}

func BenchmarkUse(b *testing.B) {
	for _, keys := range []int{1000, 4_000_000} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			table, at := lrustats.New(keys, noon), uint32(1)
			for i := range uint32(keys) { // also gets the memory from the system
				table.Use(i*0x9e3779b1, noon, 0)
			}
			b.ReportAllocs()
			for b.Loop() {
				at = at*1664525 + 1013904223
				table.Use(at%uint32(keys)*0x9e3779b1, noon, uint64(at))
			}
		})
	}
}
