package costs_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/testbed/require"
)

const (
	// A list of expiringKey has listElements subkeys.
	listElements = 4
	// maxLayers bounds the depth of level 0. Only writers that are far faster make it deeper.
	maxLayers = 32
)

// expiringKey returns the commands that write a string or a list with a TTL of 2 to 10 s.
func expiringKey(rng *rand.Rand, number int) []command.Operation {
	key, ttl := fmt.Append(nil, "key:", number), fmt.Append(nil, 2000+rng.IntN(8000))
	element := []byte(strings.Repeat(fmt.Sprintf("%016x", rng.Uint64()), 20))
	if number%2 == 0 {
		return []command.Operation{command.New("set", key, element, []byte("px"), ttl)}
	}
	var ops []command.Operation
	for range listElements {
		ops = append(ops, command.New("rpush", key, element))
	}
	return append(ops, command.New("pexpire", key, ttl))
}

// Keys that expire are written for two minutes of the shard's time, into memtables so small that they are flushed
// hundreds of times. The second half must delete as much as it writes, and read each marker, record and subkey about
// once.
func TestSteadyExpiry(t *testing.T) {
	const entries, keysPerEntry, millisPerEntry = 2400, 50, 50
	s, rng := newShardWith(t, pebble.Options{MemTableBytes: 256 << 10}), rand.New(rand.NewPCG(1, 2))
	layers := int64(0)
	write := func(firstEntry int) {
		for entry := firstEntry; entry < firstEntry+entries/2; entry++ {
			var ops []command.Operation
			for i := range keysPerEntry {
				ops = append(ops, expiringKey(rng, entry*keysPerEntry+i)...)
			}
			s.now += millisPerEntry
			s.commit(ops...)
			layers = max(layers, s.engine.Metrics().Layers)
			s.awaitCompactions()
		}
	}
	write(0)
	s.evaluator.TakeExpired()
	work := s.measure(func() { write(entries / 2) })
	const written = entries / 2 * keysPerEntry
	expired := s.evaluator.TakeExpired()
	if expired < written*95/100 {
		t.Fatalf("%d keys were written, and only %d have expired", written, expired)
	}
	// Each key costs a lookup for its write, its marker, and at most a seek and the next marker of its slot. Every
	// other one costs its record, a seek and its elements too. The rest of the limit is for deleted markers.
	const needed, most = 4 + (2+listElements)/2, 10
	perKey := float64(work.records) / float64(expired)
	t.Logf("%.1f records for each expired key, of which up to %d are needed; %d layers", perKey, needed, layers)
	if perKey > most || layers > maxLayers {
		t.Errorf("got %.1f records for each expired key and %d layers, want at most %d and %d",
			perKey, layers, most, maxLayers)
	}
}

// awaitCompactions waits while the engine would slow down writers.
func (s *shard) awaitCompactions() {
	require.Eventually(s.t, time.Minute, func() error {
		pressure := s.engine.Pressure()
		if pressure > 0 {
			return fmt.Errorf("the pressure is still %d", pressure)
		}
		return nil
	})
}
