package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Changes checks what is read of the shards' histories of changes, from whatever replica: every committed entry with a
// change, once, whole and in order, and nothing else.
type Changes struct {
	commits *Commits
	logged  map[katakv.ShardID]map[Position]loggedEntry
}

// loggedEntry is an entry that some replica had in its log. It need not be committed.
type loggedEntry struct {
	hash    uint64
	changes bool
}

// NewChanges returns a checker that uses what commits knows. commits must get every event first.
func NewChanges(commits *Commits) *Changes {
	return &Changes{commits: commits, logged: map[katakv.ShardID]map[Position]loggedEntry{}}
}

// Logged records an entry that a replica adds to its log. changes is set if the entry changes data, so that the history
// must have it.
func (c *Changes) Logged(shard katakv.ShardID, e Entry, changes bool) {
	if c.logged[shard] == nil {
		c.logged[shard] = map[Position]loggedEntry{}
	}
	c.logged[shard][e.Position] = loggedEntry{e.Hash, changes}
}

// Change is an entry as a reader got it.
type Change struct {
	Index katakv.Index
	Hash  uint64 // as in [Entry]
}

// Read checks what a reader got of a shard's history when it asked for everything from an index on, and was told to
// continue at next.
func (c *Changes) Read(shard katakv.ShardID, from, next katakv.Index, got []Change) error {
	for index := from; index < next; index++ {
		at, ok := c.commits.at(shard, index)
		if !ok {
			return fmt.Errorf("%v: the history goes up to index %d, and only %d is committed", shard, next-1,
				c.commits.Last(shard))
		}
		entry := c.logged[shard][at]
		switch {
		case len(got) == 0 || got[0].Index > index:
			if entry.changes {
				return fmt.Errorf("%v: the history lacks the change at %v", shard, at)
			}
		case got[0].Index < index:
			return fmt.Errorf("%v: the history has index %d after index %d", shard, got[0].Index, index-1)
		case got[0].Hash != entry.hash:
			return fmt.Errorf("%v: the history has another change at %v than the log", shard, at)
		default:
			got = got[1:]
		}
	}
	if len(got) > 0 {
		return fmt.Errorf("%v: the history has index %d, and the reader is to continue at %d",
			shard, got[0].Index, next)
	}
	return nil
}
