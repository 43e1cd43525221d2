package simcheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Cuts checks moments at which all shards can be restored together. If a client knew of an entry before it sent a
// write, and a cut has the write, then the cut has that entry, too. The zero value is ready for use.
type Cuts struct {
	writes []write
	splits map[katakv.ShardID]origin
	cuts   []Indexes
}

// Indexes has an index for each of some shards: the end of a cut, or the last entries of which a client knows.
type Indexes map[katakv.ShardID]katakv.Index

// Raise records an entry, unless a later one of the same shard is recorded.
func (x Indexes) Raise(shard katakv.ShardID, index katakv.Index) { x[shard] = max(x[shard], index) }

// String lists the shards in order.
func (x Indexes) String() string {
	var list []string
	for _, shard := range slices.Sorted(maps.Keys(x)) {
		list = append(list, fmt.Sprintf("%v:%d", shard, x[shard]))
	}
	return strings.Join(list, " ")
}

// write is a write whose client knew of earlier entries when it sent it.
type write struct {
	shard katakv.ShardID
	index katakv.Index
	knew  Indexes
}

// origin says that a shard has the entries of another one up to an index.
type origin struct {
	from katakv.ShardID
	at   katakv.Index
}

// Wrote records an acknowledged write, and the entries of which its client knew when it sent it.
func (c *Cuts) Wrote(shard katakv.ShardID, index katakv.Index, knew Indexes) {
	c.writes = append(c.writes, write{shard, index, maps.Clone(knew)})
}

// Split records that a shard was split off from another one by the entry at an index.
func (c *Cuts) Split(shard, from katakv.ShardID, at katakv.Index) {
	if c.splits == nil {
		c.splits = make(map[katakv.ShardID]origin)
	}
	c.splits[shard] = origin{from, at}
}

// Found records a cut.
func (c *Cuts) Found(cut Indexes) { c.cuts = append(c.cuts, cut) }

// Count returns how many cuts were found.
func (c *Cuts) Count() int { return len(c.cuts) }

// Check returns the violations.
func (c *Cuts) Check() error {
	var found check.Findings
	for _, cut := range c.cuts {
		for _, shard := range slices.Sorted(maps.Keys(c.splits)) {
			s := c.splits[shard]
			if _, there := cut[shard]; !there && cut[s.from] >= s.at {
				found.Add("the cut %v lacks %v, which was split off from %v at %d", cut, shard, s.from, s.at)
			}
		}
		for i := range c.writes {
			c.checkWrite(cut, &c.writes[i], &found)
		}
	}
	return found.Err()
}

func (c *Cuts) checkWrite(cut Indexes, w *write, found *check.Findings) {
	if !c.has(cut, w.shard, w.index) {
		return
	}
	for _, shard := range slices.Sorted(maps.Keys(w.knew)) {
		if !c.has(cut, shard, w.knew[shard]) {
			found.Add("the cut %v has the write at %v:%d, but not the entry at %v:%d, of which its client knew before",
				cut, w.shard, w.index, shard, w.knew[shard])
		}
	}
}

// has reports whether a cut contains an entry. If the entry's shard was split off after the cut, the entry may be one
// that the shard has from its former shard.
func (c *Cuts) has(cut Indexes, shard katakv.ShardID, index katakv.Index) bool {
	if end, there := cut[shard]; there {
		return index <= end
	}
	s, known := c.splits[shard]
	return known && index <= s.at && c.has(cut, s.from, index)
}
