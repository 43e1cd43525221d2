package pebble_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// Pebble moves or ingests a table that overlaps no other into the last level as it is, and never rewrites it.
func TestDataTakesTheSameSpaceHoweverItArrives(t *testing.T) {
	const records, recordsPerFlush = 8000, 2000
	all := engine.Span{Start: []byte("k"), End: []byte("l")}
	key := func(i int) []byte { return fmt.Appendf(nil, "k%06d", i) }
	value := func(i int) []byte {
		const format = `{"id":%d,"state":"waiting","tags":["alpha","beta","gamma"],"options":{"attempts":3,"delay":0}}`
		return fmt.Appendf(nil, "["+format+","+format+"]", i, -i)
	}
	commit := func(e *pebble.Engine, order func(int) int) (err error) {
		b := e.NewBatch()
		for i := range records {
			b.Set(key(order(i)), value(order(i)))
			if (i+1)%recordsPerFlush == 0 {
				err = errors.Join(err, e.Commit(b), e.Flush())
			}
		}
		return err
	}
	ascending := func(e *pebble.Engine) error { return commit(e, func(i int) int { return i }) }
	size := func(memTableBytes int64, arrive func(*pebble.Engine) error) int64 {
		e := open(t, vfs.NewMem(), func(o *pebble.Options) { o.ManualCompaction, o.MemTableBytes = false, memTableBytes })
		defer closeEngine(t, e)
		arriveErr := arrive(e)
		bytes, err := e.DiskUsage(all)
		if arriveErr != nil || err != nil {
			t.Fatal(arriveErr, err)
		}
		return bytes
	}
	const small, large = 512 << 10, 16 << 20
	shuffled := rand.New(rand.NewPCG(1, 2)).Perm(records)
	rewritten := size(large, func(e *pebble.Engine) error {
		return errors.Join(commit(e, func(i int) int { return shuffled[i] }), e.Compact(all.Start, all.End))
	})
	ingested := size(large, func(e *pebble.Engine) error {
		in, err := e.NewIngestion([]engine.Span{all})
		for i := 0; i < records && err == nil; i++ {
			err = in.Set(key(i), value(i))
		}
		return errors.Join(err, in.Commit())
	})
	for way, got := range map[string]int64{
		"a snapshot": ingested, "flushes of Pebble": size(large, ascending), "full memtables": size(small, ascending),
	} {
		if got > rewritten*5/4 {
			t.Errorf("from %s: %d bytes, want about the %d of tables that a compaction has written", way, got, rewritten)
		}
	}
}
