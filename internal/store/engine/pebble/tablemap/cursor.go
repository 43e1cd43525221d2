package tablemap

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// maxReadBytes is how much one read of a file takes, unless a block is larger. On a network volume, a read of this size
// takes hardly longer than that of one block.
const maxReadBytes = 60 << 10

// blockRange is the blocks of a table from first to last.
type blockRange struct{ first, last int }

var noBlocks = blockRange{0, -1}

func (r blockRange) contains(block int) bool { return r.first <= block && block <= r.last }

// direction is that of a scan, as the sign of bytes.Compare for a later key and an earlier one.
type direction int

const forward, backward direction = 1, -1

// cursor reads the newest version of each key in one table. It keeps the blocks that it has read last.
type cursor struct {
	table *table
	cache *blockCache // nil: blocks are not cached
	// wanted are the blocks that the caller may need. The cursor ends at their ends.
	wanted blockRange
	// nearby are the blocks that later callers are likely to need, if any.
	nearby blockRange

	// stored has the blocks of held as they are in the file.
	stored []byte
	held   blockRange
	// unpacked has the contents of the block with the number decoded, unless that is negative.
	unpacked []byte
	decoded  int
	decoder  colblk.DataBlockDecoder
	records  colblk.DataBlockIter
	cacheKey []byte

	// valid is set while the cursor is at a record. Key and value lie in the cursor's buffers.
	valid      bool
	key, value []byte
	trailer    pebble.InternalKeyTrailer
	err        error
}

// newestOnly makes a block's iterator skip the older versions of keys, which Pebble marks as obsolete. Only those can
// have their values outside the block.
var newestOnly = sstable.IterTransforms{HideObsoletePoints: true}

// use prepares the cursor for some blocks of a table. It keeps the blocks that it holds if they are of that table.
func (c *cursor) use(t *table, wanted blockRange, cache *blockCache) {
	if c.table != t {
		c.table, c.held, c.nearby, c.decoded = t, noBlocks, noBlocks, -1
	}
	c.cache, c.wanted, c.valid, c.err = cache, wanted, false, nil
}

// seekGE moves to the first key that is not below key, beginning in a block. key must not be the cursor's own.
func (c *cursor) seekGE(key []byte, block int) {
	if c.load(block, forward) {
		c.records.SeekGE(key, 0)
		c.settle(forward)
	}
}

// seekLT moves to the last key that is below key, beginning in a block. key must not be the cursor's own.
func (c *cursor) seekLT(key []byte, block int) {
	if c.load(block, backward) {
		c.records.SeekLT(key, 0)
		c.settle(backward)
	}
}

// step moves to the next key in a direction.
func (c *cursor) step(way direction) {
	if way == forward {
		c.records.Next()
	} else {
		c.records.Prev()
	}
	c.settle(way)
}

// settle takes the record at which the block's iterator stands. If that has run off its block, it goes on in the next.
func (c *cursor) settle(way direction) {
	for !c.records.Valid() {
		if !c.load(c.decoded+int(way), way) {
			return
		}
		if way == forward {
			c.records.First()
		} else {
			c.records.Last()
		}
	}
	record := c.records.KV()
	c.key, c.trailer, c.value = record.K.UserKey, record.K.Trailer, record.InPlaceValue()
	switch record.Kind() {
	case pebble.InternalKeyKindSet, pebble.InternalKeyKindSetWithDelete, pebble.InternalKeyKindDelete:
		c.valid = true
	default:
		c.err = errForm
	}
}

// deleted reports whether the current record is the deletion of its key.
func (c *cursor) deleted() bool { return c.trailer.Kind() == pebble.InternalKeyKindDelete }

// load leaves the current record, and makes a block the decoded one. It returns false if the block is not wanted, and
// after an error.
func (c *cursor) load(block int, way direction) bool {
	c.valid = false
	if c.err != nil || !c.wanted.contains(block) {
		return false
	}
	if block == c.decoded {
		return true
	}
	toRead := c.blocksToRead(block, way)
	c.decoded = -1
	c.err = c.fetch(block, toRead)
	if c.err != nil {
		return false
	}
	c.decoder.Init(c.table.schema, c.unpacked)
	c.records.InitOnce(c.table.schema, pebble.DefaultComparer, nil)
	c.err = c.records.Init(&c.decoder, newestOnly)
	if c.err == nil {
		c.decoded = block
	}
	return c.err == nil
}

// blocksToRead returns what to read together with a block: all nearby or wanted blocks if they are few. A long range
// may be left after some keys, so reading ahead in it begins only with the second block.
func (c *cursor) blocksToRead(block int, way direction) blockRange {
	t := c.table
	for _, all := range [...]blockRange{c.nearby, c.wanted} {
		if all.contains(block) && t.storedBytes(all) <= maxReadBytes {
			return all
		}
	}
	blocks := blockRange{block, block}
	continues := c.decoded >= 0 && block == c.decoded+int(way)
	for next := block + int(way); continues && c.wanted.contains(next); next += int(way) {
		longer := blockRange{min(block, next), max(block, next)}
		if t.storedBytes(longer) > maxReadBytes {
			break
		}
		blocks = longer
	}
	return blocks
}

// fetch fills unpacked with a block: from the last read, from the cache, or by reading some blocks that include it.
func (c *cursor) fetch(block int, toRead blockRange) error {
	if c.held.contains(block) {
		return c.unpack(block)
	}
	if c.cache == nil {
		return c.read(block, toRead)
	}
	id := c.table.blockID(block)
	c.cacheKey = id.appendKey(c.cacheKey[:0])
	cached, place := c.cache.values.Get(c.cacheKey)
	if cached != nil {
		c.unpacked = copyAligned(c.unpacked, cached)
		return nil
	}
	err := c.read(block, toRead)
	if err == nil && c.cache.readAgain(id) {
		c.cache.values.Add(place, c.cacheKey, c.unpacked)
	}
	return err
}

// read reads some blocks from the file, and unpacks one of them.
func (c *cursor) read(block int, blocks blockRange) error {
	c.stored, c.held = resize(c.stored, c.table.storedBytes(blocks)), noBlocks
	_, err := c.table.file.ReadAt(c.stored, int64(c.table.index.offsets[blocks.first]))
	if err != nil {
		return err
	}
	c.held = blocks
	return c.unpack(block)
}

// unpack fills unpacked with one of the held blocks.
func (c *cursor) unpack(block int) (err error) {
	offsets := c.table.index.offsets
	start := offsets[c.held.first]
	stored := c.stored[offsets[block]-start : offsets[block+1]-start]
	c.unpacked, err = unpack(c.unpacked, stored, c.table.checksum, uint64(offsets[block]))
	return err
}
