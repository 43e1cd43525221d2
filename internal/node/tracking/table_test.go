package tracking_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/testbed/require"
)

// cache is a client that keeps what it has read, with the index at which that was written.
type cache struct{ keys map[string]katakv.Index }

func (c *cache) Invalidate(keys []string) {
	if keys == nil {
		clear(c.keys)
	}
	for _, key := range keys {
		delete(c.keys, key)
	}
}

// TestNoCacheStaysStale lets clients read, also from a stale replica, while leaders write and are replaced, and reports
// come late or never. In the end no client has an old value.
func TestNoCacheStaysStale(t *testing.T) {
	for _, seed := range require.Seeds(t, 300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		table, clients := tracking.New(1+rng.IntN(8)), []*cache{{map[string]katakv.Index{}}, {map[string]katakv.Index{}}}
		for _, c := range clients {
			table.Add(c, nil)
		}
		const shard = 7
		written, index, term, kept := map[string]katakv.Index{}, katakv.Index(1), katakv.Term(1), 0
		replica, replicated := map[string]katakv.Index{}, index
		var underway []wire.Written
		report := func(w wire.Written) { underway = append(underway, w) }
		deliver := func() {
			table.Report(katakv.NodeID(underway[0].Term), underway[:1], 0)
			underway = underway[1:]
		}
		report(wire.Written{Shard: shard, Term: term, After: index, Index: index})
		for range 200 {
			key := fmt.Sprint(rng.IntN(6))
			switch rng.IntN(10) {
			case 0: // another leader, whose first report names no keys
				term++
				report(wire.Written{Shard: shard, Term: term, After: index, Index: index})
			case 1, 2, 3:
				index++
				written[key] = index
				w := wire.Written{Shard: shard, Term: term, After: index - 1, Index: index, Keys: append([]byte{1}, key...)}
				if rng.IntN(20) > 0 { // else it is lost
					report(w)
				}
			case 4:
				replica, replicated = maps.Clone(written), index
			case 5, 6:
				if len(underway) > 0 {
					deliver()
				}
			default:
				c := clients[rng.IntN(len(clients))]
				began, read, at := table.Mark(), written[key], index
				if rng.IntN(2) == 0 {
					read, at = replica[key], replicated
				}
				if rng.IntN(3) == 0 && len(underway) > 0 {
					deliver()
				}
				if _, cached := c.keys[key]; !cached { // otherwise the result of another command on the key stays
					c.keys[key] = read
				}
				table.Track(c, shard, key, tracking.Read{Began: began, Served: at})
				kept += len(c.keys)
			}
		}
		for len(underway) > 0 {
			deliver()
		}
		table.Report(katakv.NodeID(term), []wire.Written{{Shard: shard, Term: term, After: index, Index: index}}, 0)
		for i, c := range clients {
			for key, read := range c.keys {
				if read != written[key] {
					t.Fatalf("seed %d: client %d has the value of %d for key %s, written at %d", seed, i, read, key, written[key])
				}
			}
		}
		if kept == 0 {
			t.Errorf("seed %d: nobody kept anything", seed)
		}
		table.Tick(2 * tracking.Silence)
		clients[0].keys["x"] = index
		table.Track(clients[0], shard, "x", tracking.Read{Began: table.Mark(), Served: index})
		if len(clients[0].keys) > 0 {
			t.Errorf("seed %d: a silent leader is trusted", seed)
		}
	}
}

// counter counts invalidations.
type counter int

func (c *counter) Invalidate([]string) { *c++ }

// TestInvalidationsAreNeeded checks when exactly a key is invalidated. The shard begins at index 1.
func TestInvalidationsAreNeeded(t *testing.T) {
	for name, test := range map[string]struct {
		// The keys are written one in each report, before the read began, during it, and after it.
		before, during, after string
		served, ownWrite      katakv.Index
		atOnce, inTheEnd      counter
	}{
		"fresh read":                   {before: "k", after: "xkk", served: 2, inTheEnd: 1},
		"stale replica, other key":     {before: "kx", during: "x", after: "k", served: 2, inTheEnd: 1},
		"stale replica, same key":      {before: "kk", after: "k", served: 2, atOnce: 1, inTheEnd: 1},
		"write during a blocked read":  {during: "k", after: "k", served: 2, atOnce: 1, inTheEnd: 2},
		"own write":                    {during: "k", after: "k", served: 1, ownWrite: 2},
		"own write, reported late":     {after: "kk", served: 1, ownWrite: 2},
		"another write before the own": {during: "kk", served: 1, ownWrite: 3, atOnce: 1, inTheEnd: 1},
		"reports forgotten":            {before: strings.Repeat("x", 2000), served: 2, atOnce: 1, inTheEnd: 1},
	} {
		table, c, index := tracking.New(8), new(counter), katakv.Index(1)
		table.Add(c, nil)
		table.Report(1, []wire.Written{{Shard: 7, Term: 1, After: index, Index: index}}, 0)
		write := func(keys string) {
			for _, key := range []byte(keys) {
				index++
				table.Report(1, []wire.Written{{Shard: 7, Term: 1, After: index - 1, Index: index, Keys: []byte{1, key}}}, 0)
			}
		}
		write(test.before)
		began := table.Mark()
		write(test.during)
		table.Track(c, 7, "k", tracking.Read{Began: began, Served: test.served, OwnWrite: test.ownWrite})
		atOnce := *c
		write(test.after)
		if atOnce != test.atOnce || *c != test.inTheEnd {
			t.Errorf("%s: got %d and %d invalidations, want %d and %d", name, atOnce, *c, test.atOnce, test.inTheEnd)
		}
	}
}
