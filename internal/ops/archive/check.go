package archive

import (
	"context"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

// ErrLost is wrapped by errors about objects that the store has confirmed, and does not have any more.
var ErrLost = errors.New("objects have disappeared from the archive")

// Probe is a cheap check, of two requests, that the store has not lost a shard's archive. It looks for the shard's base
// copy at the log index copied, and for the first change after that copy if one was archived. next is the first index
// that is not archived yet. The error wraps [ErrLost] if either is missing.
func (a *Archive) Probe(ctx context.Context, shard katakv.ShardID, copied, next katakv.Index) error {
	_, err := a.Copy(ctx, shard, copied)
	if err == nil {
		_, err = a.Chain(ctx, shard, copied+1, min(copied+1, next-1))
	}
	return a.asLoss(ctx, err)
}

// Audit is the thorough form of [Archive.Probe]. It checks that the store has every object that a restore of the shard
// needs: all chunks of the base copy at the log index copied, the changes from there to next-1, and the record of their
// timeline. It lists chunks and changes, and does not read them. The error wraps [ErrLost] if any is missing.
func (a *Archive) Audit(ctx context.Context, shard katakv.ShardID, copied, next katakv.Index) error {
	if _, err := a.WholeCopy(ctx, shard, copied); err != nil {
		return err
	}
	_, err := a.Chain(ctx, shard, copied+1, next-1)
	if err == nil {
		_, err = a.readTimeline(ctx, shard, a.timelineAt(shard, max(copied, next-1)))
	}
	return a.asLoss(ctx, err)
}

// WholeCopy returns the description of a shard's base copy (its archived snapshot) at a log index, like [Archive.Copy],
// but also checks that all chunks exist. The error wraps [ErrLost] if anything is missing.
func (a *Archive) WholeCopy(ctx context.Context, shard katakv.ShardID, index katakv.Index) (*Copy, error) {
	c, err := a.Copy(ctx, shard, index)
	if err != nil {
		return nil, a.asLoss(ctx, err)
	}
	// Names are listed in the order of the chunks, so the count stops at the first missing one.
	chunk := 0
	err = a.list(ctx, c.folder(), "", func(name string, _ int64) bool {
		if c.folder()+name == c.chunkName(chunk) {
			chunk++
		}
		return true
	})
	if err == nil && chunk < c.Chunks {
		err = fmt.Errorf("%s: %w", c.chunkName(chunk), ErrNoObject)
	}
	return c, a.asLoss(ctx, err)
}

// asLoss wraps [ErrLost] around an error that says that an object is missing or damaged, and returns other errors
// unchanged. It first tests the store with a listing, and returns that error if it fails: when the whole store is
// unavailable, as when a file system is not mounted, every object looks missing although none is lost.
func (a *Archive) asLoss(ctx context.Context, err error) error {
	if _, gap := errors.AsType[*GapError](err); !gap && !errors.Is(err, ErrNoObject) && !errors.Is(err, errDamaged) {
		return err
	}
	if err := a.list(ctx, cutsFolder, "", func(string, int64) bool { return false }); err != nil {
		return err
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}
