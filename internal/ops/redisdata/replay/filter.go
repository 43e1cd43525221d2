package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// setBloomParameters gives the node the defaults with which Redis would load an AOF.
func (r *replay) setBloomParameters(ctx context.Context) error {
	if !r.aof {
		return nil
	}
	for name, value := range r.BloomParameters {
		if _, err := r.out.executor(0)(ctx, "CONFIG", "SET", name, value); err != nil {
			return fmt.Errorf("set %s: %w", name, err)
		}
	}
	return nil
}

// loadFilter writes a Bloom filter, reading its bitmaps from the RDB file as it sends them.
func (r *replay) loadFilter(database int64, record *rdb.Record) error {
	var readErr error
	err := r.sendChunks(database, func(yield func([][]any) bool) {
		readErr = dump.FilterChunks(string(record.Key), record.Value.Filter, yield)
	})
	return errors.Join(err, readErr)
}

// sendFilterChunk replays a BF.LOADCHUNK of an AOF in parts, because Redis's chunks have up to 16 MiB.
func (r *replay) sendFilterChunk(database int64, args [][]byte) error {
	key, data := args[1], args[3]
	end, ok := syntax.ParseInt(args[2])
	if !ok || end == rdb.HeaderCursor || len(data) <= chunkBytes {
		return r.out.send(database, args)
	}
	cursor := end - int64(len(data))
	for part := range slices.Chunk(data, chunkBytes) {
		cursor += int64(len(part))
		if err := r.sendAny(database, "BF.LOADCHUNK", key, cursor, part); err != nil {
			return err
		}
	}
	return nil
}
