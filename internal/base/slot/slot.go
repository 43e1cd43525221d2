package slot

import (
	"bytes"

	"github.com/katakv/katakv"
)

// crcPolynomial is CRC16's generator x^16 + x^12 + x^5 + 1 in the XMODEM variant: initial value zero, no
// reflection, no final exclusive or. Source: Redis Cluster specification, appendix A.
const crcPolynomial = 0x1021

// crcTables[n] holds the CRC16 of every single byte that is followed by n zeros.
var crcTables = makeCRCTables()

// makeCRCTables computes the lookup tables with which crc16 hashes keys to slots, eight bytes at a time (slicing-by-8).
// Entry i of table n is the CRC16 of the byte i followed by n zero bytes.
func makeCRCTables() (tables [8][256]uint16) {
	for i := range 256 {
		crc := uint16(i) << 8
		// crc carries over from table to table: eight more shifts append one zero byte.
		for n := range tables {
			for range 8 {
				if crc&0x8000 != 0 {
					crc = crc<<1 ^ crcPolynomial
				} else {
					crc <<= 1
				}
			}
			tables[n][i] = crc
		}
	}
	return tables
}

// Of returns the slot of key. If key has a '{', and a '}' after it with at least one byte in between, only the bytes
// between the first '{' and the first '}' after it are hashed: the hash tag. Otherwise all of key is hashed. Of keeps
// no reference to key.
func Of(key []byte) katakv.Slot {
	return katakv.Slot(crc16(hashTag(key)) % katakv.SlotCount)
}

// hashTag returns the bytes of key that are hashed to find its slot: its hash tag, as in Redis Cluster, or the whole
// key if it has none. Applications use hash tags to keep related keys in one slot.
func hashTag(key []byte) []byte {
	open := bytes.IndexByte(key, '{')
	if open < 0 {
		return key
	}
	rest := key[open+1:]
	// An empty tag, "{}", counts as no tag, even if a complete one follows (Redis Cluster specification).
	if length := bytes.IndexByte(rest, '}'); length > 0 {
		return rest[:length]
	}
	return key
}

// crc16 returns the CRC16 (XMODEM) of b, from which a key's slot is computed. It processes eight bytes at a time
// (slicing-by-8), because the CPU can run those eight independent table lookups in parallel.
func crc16(b []byte) uint16 {
	var crc uint16
	t := &crcTables
	for ; len(b) >= 8; b = b[8:] {
		// The CRC so far has 16 bits, so it combines with the first two bytes only.
		crc = t[7][b[0]^byte(crc>>8)] ^ t[6][b[1]^byte(crc)] ^ t[5][b[2]] ^ t[4][b[3]] ^
			t[3][b[4]] ^ t[2][b[5]] ^ t[1][b[6]] ^ t[0][b[7]]
	}
	if len(b) >= 4 {
		crc, b = t[3][b[0]^byte(crc>>8)]^t[2][b[1]^byte(crc)]^t[1][b[2]]^t[0][b[3]], b[4:]
	}
	if len(b) >= 2 {
		crc, b = t[1][b[0]^byte(crc>>8)]^t[0][b[1]^byte(crc)], b[2:]
	}
	for _, c := range b {
		crc = crc<<8 ^ t[0][byte(crc>>8)^c]
	}
	return crc
}

// OfPrefix returns the slot of all keys with a prefix. It returns false if they may be in several slots, which is so
// unless the prefix has a complete hash tag.
func OfPrefix(prefix []byte) (katakv.Slot, bool) {
	if tag := hashTag(prefix); len(tag) < len(prefix) {
		return Of(prefix), true
	}
	return 0, false
}
