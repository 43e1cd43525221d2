package archive

import (
	"context"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

// ErrLost is wrapped by errors about objects that the store has confirmed, and does not have any more.
var ErrLost = errors.New("objects have disappeared from the archive")

// Probe checks with two requests that the store still has the copy of a shard at an index, and the first change after
// it if next, the first index that was not stored, is later. The error wraps [ErrLost] if it has not.
func (a *Archive) Probe(ctx context.Context, shard katakv.ShardID, copied, next katakv.Index) error {
	_, err := a.Copy(ctx, shard, copied)
	if err == nil {
		_, err = a.Chain(ctx, shard, copied+1, min(copied+1, next-1))
	}
	return a.asLoss(ctx, err)
}

// Audit is like [Archive.Probe], but looks for every object that restores the shard up to next, exclusively. It lists
// them, and does not read their contents.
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

// WholeCopy is like [Archive.Copy], but also checks that all chunks exist. The error wraps [ErrLost] if anything is
// missing.
func (a *Archive) WholeCopy(ctx context.Context, shard katakv.ShardID, index katakv.Index) (*Copy, error) {
	c, err := a.Copy(ctx, shard, index)
	if err != nil {
		return nil, a.asLoss(ctx, err)
	}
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

// asLoss wraps ErrLost around an error that says that something is missing or damaged, unless the whole store is
// unavailable, as when a file system is not mounted.
func (a *Archive) asLoss(ctx context.Context, err error) error {
	if _, gap := errors.AsType[*GapError](err); !gap && !errors.Is(err, ErrNoObject) && !errors.Is(err, errDamaged) {
		return err
	}
	if err := a.list(ctx, cutsFolder, "", func(string, int64) bool { return false }); err != nil {
		return err
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}
