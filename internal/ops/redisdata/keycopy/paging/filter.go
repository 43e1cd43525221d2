package paging

import (
	"slices"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/datatype/bloom"
	"github.com/katakv/katakv/internal/store/rdb"
)

// filterCollector reads a Bloom filter with BF.SCANDUMP, and its header again with every page. Only the last layer of a
// filter changes, so the items that are added meanwhile are replayed on that at the end.
type filterCollector struct {
	key    string
	filter rdb.Filter
	// bitmaps has what was read of each layer. Only the last of them may be incomplete.
	bitmaps [][]byte
	added   [][]byte
}

// cursor returns that of the next page.
func (c *filterCollector) cursor() int64 {
	cursor := int64(rdb.HeaderCursor)
	for _, bitmap := range c.bitmaps {
		cursor += int64(len(bitmap))
	}
	return cursor
}

// Next implements [Collector]. The server chooses the size of a page.
func (c *filterCollector) Next(int) [][]any {
	return [][]any{{"BF.SCANDUMP", c.key, 0}, {"BF.SCANDUMP", c.key, c.cursor()}}
}

// Apply implements [Collector].
func (c *filterCollector) Apply(name string, args [][]byte) bool {
	items, ok := bloom.AddedItems(name, args)
	c.added = append(c.added, items...)
	return ok
}

// Take implements [Collector].
func (c *filterCollector) Take(replies []client.Value) (complete bool, err error) {
	if len(replies[0].Elems) != 2 || len(replies[1].Elems) != 2 {
		return false, ErrChanged
	}
	now, ok := rdb.ParseFilterHeader(replies[0].Elems[1].Bytes)
	if !ok {
		return false, errFilterHeader
	}
	before := c.filter
	c.filter = now
	switch {
	case !extends(now.Layers, before.Layers):
		return false, ErrChanged
	case before.Layers != nil && (len(now.Layers) > len(before.Layers) || isFull(&now) != isFull(&before)):
		// It is not known which of the items have gone into the layer that was last. It no longer changes.
		c.bitmaps, c.added = c.bitmaps[:min(len(c.bitmaps), len(before.Layers)-1)], nil
		return false, nil
	}
	return c.addChunk(replies[1].Elems[1].Bytes)
}

var errFilterHeader = remote.ParseError("-ERR the Bloom filter is of an unsupported version of RedisBloom")

// extends reports whether layers begin with layers of the same sizes as older.
func extends(layers, older []rdb.Layer) bool {
	sameSize := func(a, b rdb.Layer) bool { return a.Bytes == b.Bytes }
	return len(layers) >= len(older) && slices.EqualFunc(layers[:len(older)], older, sameSize)
}

// isFull reports whether a filter accepts no more items.
func isFull(f *rdb.Filter) bool {
	last := &f.Layers[len(f.Layers)-1]
	return f.NonScaling && last.Items >= last.Capacity
}

// missing returns how many bytes the last bitmap lacks.
func (c *filterCollector) missing() int {
	last := len(c.bitmaps) - 1
	if last < 0 {
		return 0
	}
	return int(c.filter.Layers[last].Bytes) - len(c.bitmaps[last])
}

func (c *filterCollector) addChunk(chunk []byte) (complete bool, err error) {
	if c.missing() == 0 {
		c.bitmaps = append(c.bitmaps, nil)
	}
	if len(chunk) == 0 || len(chunk) > c.missing() {
		return false, ErrChanged
	}
	last := len(c.bitmaps) - 1
	c.bitmaps[last] = append(c.bitmaps[last], chunk...)
	return len(c.bitmaps) == len(c.filter.Layers) && c.missing() == 0, nil
}

// Value implements [Collector].
func (c *filterCollector) Value() *rdb.Value {
	if !isFull(&c.filter) {
		for _, item := range c.added {
			bloom.Replay(c.filter.Layers, c.bitmaps, item)
		}
	}
	c.filter.Bitmaps = nil
	for _, bitmap := range c.bitmaps {
		c.filter.Bitmaps = append(c.filter.Bitmaps, rdb.BitmapOf(bitmap))
	}
	return new(c.filter.Value())
}
