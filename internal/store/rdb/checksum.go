package rdb

import (
	"encoding/binary"
	"hash/crc64"
)

// crcPolynomial is that of Jones, 0xad93d23594c935a9, reversed.
const crcPolynomial = 0x95ac9329ac4bc9b5

// crcTables[n] holds the checksum of every single byte that is followed by n zeros. Package crc64 keeps such tables
// only for its own polynomials. For others it takes one byte at a time, or builds them again in each call.
var crcTables = makeCRCTables()

func makeCRCTables() *[8]crc64.Table {
	tables := &[8]crc64.Table{*crc64.MakeTable(crcPolynomial)}
	for n := 1; n < len(tables); n++ {
		for b, sum := range &tables[n-1] {
			tables[n][b] = tables[0][byte(sum)] ^ sum>>8
		}
	}
	return tables
}

// checksum is Redis's CRC-64: unlike Go's it begins with zero, and inverts nothing.
func checksum(data []byte) uint64 { return extendChecksum(0, data) }

// extendChecksum returns the checksum of earlier bytes with the checksum sum, followed by data.
func extendChecksum(sum uint64, data []byte) uint64 {
	t := crcTables
	for ; len(data) >= 8; data = data[8:] {
		sum ^= binary.LittleEndian.Uint64(data)
		sum = t[7][byte(sum)] ^ t[6][byte(sum>>8)] ^ t[5][byte(sum>>16)] ^ t[4][byte(sum>>24)] ^
			t[3][byte(sum>>32)] ^ t[2][byte(sum>>40)] ^ t[1][byte(sum>>48)] ^ t[0][sum>>56]
	}
	for _, b := range data {
		sum = t[0][byte(sum)^b] ^ sum>>8
	}
	return sum
}
