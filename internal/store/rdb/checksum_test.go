package rdb

import (
	"hash/crc64"
	"math/rand/v2"
	"testing"
)

func TestChecksumAgreesWithTheStandardLibrary(t *testing.T) {
	data, table := make([]byte, 100), crc64.MakeTable(crcPolynomial)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for end := range len(data) {
		want := ^crc64.Update(^uint64(0), table, data[:end])
		got := extendChecksum(checksum(data[:end/3]), data[end/3:end])
		if got != want {
			t.Errorf("%d bytes: got %#x, want %#x", end, got, want)
		}
	}
}
