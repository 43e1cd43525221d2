package paging_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/paging"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
)

// A filter that is read in small pages while items are added must equal the source at the last page.
func TestFilterIsExactDespiteAdditions(t *testing.T) {
	const pageBytes = 16
	for _, seed := range require.Seeds(t, 40) {
		random := rand.New(rand.NewPCG(seed, 0))
		source := kvtest.New(t, []placement.Shard{{ID: 1, Slots: new(slot.All)}})
		do := func(line string) command.Reply {
			op, err := command.Parse(bytes.Fields([]byte(line)))
			if err != nil {
				t.Fatal(err)
			}
			reply, _, _ := source.Execute(&op)
			return reply
		}
		do(fmt.Sprint("BF.RESERVE k 0.2 ", 5+random.IntN(100), " EXPANSION ", 2*random.IntN(2)))
		c := paging.New(rdb.FilterModule, "k", paging.Options{Tracked: true})
		for page, complete := 0, false; !complete; page++ {
			items := fmt.Sprint(random.IntN(500), random.IntN(500), random.IntN(500))
			for range 1 + 20*random.IntN(2)*max(1-page, 0) {
				do(fmt.Sprint("BF.INSERT k NOCREATE ITEMS ", items))
				if page > 0 && !c.Apply("bf.insert", bytes.Fields([]byte("NOCREATE ITEMS "+items))) {
					t.Fatal("BF.INSERT is not applied")
				}
				items = fmt.Sprint(random.IntN(500), random.IntN(500))
			}
			var replies []client.Value
			for _, args := range c.Next(1) {
				chunk := do(strings.TrimSpace(fmt.Sprintln(args...))).Array[1].Bulk
				if len(replies) > 0 {
					chunk = chunk[:min(len(chunk), pageBytes)]
				}
				replies = append(replies, client.Value{Elems: []client.Value{{}, {Bytes: chunk}}})
			}
			var err error
			if complete, err = c.Take(replies); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		if !bytes.Equal(dump.Encode(c.Value()), do("DUMP k").Bulk) {
			t.Errorf("seed %d: the copy differs from the source", seed)
		}
	}
}
