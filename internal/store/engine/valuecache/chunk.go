package valuecache

import "encoding/binary"

// chunk is memory to which entries are appended; its length is what they take. Keys and values in it never change, so
// readers may keep them after the cache has dropped the chunk. It has no pointers: the garbage collector does not scan
// it, however many entries it holds.
//
//	+-----------+-----------------+---------------+-----+-------+
//	| hash, u32 | valueBytes, u32 | keyBytes, u32 | key | value |
//	+-----------+-----------------+---------------+-----+-------+
//
// The upper bits of keyBytes are flags.
type chunk []byte

// entry is a chunk's memory from the beginning of an entry.
type entry []byte

const (
	// headBytes is the size of an entry without key and value. Entries begin at multiples of alignBytes.
	headBytes, alignBytes = 12, 8

	// marked is the flag of an entry that was read since it was added, removed that of one that is no longer found.
	marked, removed uint32 = 1 << 31, 1 << 30
	// ahead is the flag of an entry that was added before the read that needs it. That read does not mark it.
	ahead        uint32 = 1 << 29
	keyBytesMask        = ahead - 1
)

func entryBytes(key, value []byte) int {
	return (headBytes + len(key) + len(value) + alignBytes - 1) / alignBytes * alignBytes
}

// append adds an entry, which must fit, and returns where it begins.
func (c *chunk) append(hash uint32, key, value []byte) (at int) {
	at = len(*c)
	*c = (*c)[:at+entryBytes(key, value)]
	e := entry((*c)[at:])
	binary.LittleEndian.PutUint32(e, hash)
	binary.LittleEndian.PutUint32(e[4:], uint32(len(value)))
	binary.LittleEndian.PutUint32(e[8:], uint32(len(key)))
	copy(e[headBytes:], key)
	copy(e[headBytes+len(key):], value)
	return at
}

func (e entry) hash() uint32        { return binary.LittleEndian.Uint32(e) }
func (e entry) keyAndFlags() uint32 { return binary.LittleEndian.Uint32(e[8:]) }
func (e entry) is(flag uint32) bool { return e.keyAndFlags()&flag != 0 }
func (e entry) set(flag uint32)     { binary.LittleEndian.PutUint32(e[8:], e.keyAndFlags()|flag) }
func (e entry) unset(flag uint32)   { binary.LittleEndian.PutUint32(e[8:], e.keyAndFlags()&^flag) }
func (e entry) key() []byte         { return e[headBytes : headBytes+e.keyAndFlags()&keyBytesMask] }
func (e entry) bytes() int          { return entryBytes(e.key(), e.value()) }

func (e entry) value() []byte {
	start := headBytes + e.keyAndFlags()&keyBytesMask
	end := start + binary.LittleEndian.Uint32(e[4:])
	return e[start:end:end]
}
