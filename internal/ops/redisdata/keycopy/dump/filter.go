package dump

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"iter"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// FilterChunks is [Chunks] for a Bloom filter, whose bitmaps may be in a file. It leaves out blocks of zeros, and
// returns the error of the file.
func FilterChunks(key string, f *rdb.Filter, yield func([][]any) bool) error {
	// With the DEL, the first chunk does not count as repeatable. The others are.
	if !yield([][]any{{"DEL", key}, {"BF.LOADCHUNK", key, rdb.HeaderCursor, f.Header()}}) {
		return nil
	}
	return f.EachBlock(func(offset uint64, block []byte) bool {
		if bytes.Count(block, []byte{0}) == len(block) {
			return true
		}
		cursor := rdb.HeaderCursor + int64(offset) + int64(len(block))
		return yield([][]any{{"BF.LOADCHUNK", key, cursor, bytes.Clone(block)}})
	})
}

// filterChunks is FilterChunks for a filter in memory.
func filterChunks(key string, f *rdb.Filter) iter.Seq[[][]any] {
	return func(yield func([][]any) bool) { _ = FilterChunks(key, f, yield) }
}

// filterDigest is a hash of the header and the bitmaps of a Bloom filter.
type filterDigest [sha256.Size]byte

func digestOf(f *rdb.Filter) filterDigest {
	hash := sha256.New()
	hash.Write(f.Header())
	_ = f.EachBlock(func(_ uint64, block []byte) bool { // the filter is in memory
		hash.Write(block)
		return true
	})
	return filterDigest(hash.Sum(nil))
}

// readDigest reads the Bloom filter under a key in chunks.
func readDigest(ctx context.Context, do remote.Executor, key string) (filterDigest, error) {
	hash := sha256.New()
	for cursor := int64(0); ; {
		reply, err := do(ctx, "BF.SCANDUMP", key, cursor)
		if err != nil || len(reply.Elems) != 2 || reply.Elems[0].Int <= cursor {
			return filterDigest(hash.Sum(nil)), err
		}
		cursor = reply.Elems[0].Int
		hash.Write(reply.Elems[1].Bytes)
	}
}

// filterDifference describes how the target's Bloom filter (here) differs from the source's, or returns "".
func filterDifference(source *rdb.Filter, here filterDigest) string {
	if digestOf(source) == here {
		return ""
	}
	return fmt.Sprintf("is a Bloom filter with %d items at the source, and another one at the target", source.Items)
}
