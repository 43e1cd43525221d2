package indexer

import (
	"errors"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// Verify checks the open segments of a replica against their checksums, and returns how many of its indexes were
// damaged. Those are then copied or rebuilt. It calls goOn with the number of bytes after each part that it has
// read, and stops if that returns false.
func (x *Indexer) Verify(shard katakv.ShardID, goOn func(bytes int) bool) (damaged int) {
	x.mu.Lock()
	definitions := x.definitions
	x.mu.Unlock()
	for _, d := range definitions {
		p := x.partitionOf(shard, d.ID)
		if p == nil {
			continue
		}
		switch err := x.guard(p, func() error { return x.verify(p, goOn) }); {
		case errors.Is(err, segment.ErrDamaged):
			damaged++
		case err != nil:
			return damaged
		}
	}
	return damaged
}

// verify pins one segment at a time, so that a slow pass does not keep merged ones on the disk. It skips those that are
// merged meanwhile, because a merge verifies its inputs.
func (x *Indexer) verify(p *partition, goOn func(bytes int) bool) error {
	for _, c := range x.stateOf(p).pieces {
		if err := x.verifyPiece(p, c.id, goOn); err != nil {
			return err
		}
	}
	return nil
}

func (x *Indexer) verifyPiece(p *partition, id uint64, goOn func(bytes int) bool) error {
	x.mu.Lock()
	pinned := pin(slices.DeleteFunc(slices.Clone(p.state.pieces), func(c piece) bool { return c.id != id }))
	x.mu.Unlock()
	defer x.unpin(pinned)
	if len(pinned) == 0 || pinned[0].Segment == nil { // the first use verifies it
		return nil
	}
	return pinned[0].Verify(func(bytes int) bool {
		x.cfg.Files.Poll()
		return goOn(bytes)
	})
}

// Shards returns the shards that have a replica here, ascending.
func (x *Indexer) Shards() (shards []katakv.ShardID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range x.replicasLocked() {
		shards = append(shards, r.shard)
	}
	return shards
}
