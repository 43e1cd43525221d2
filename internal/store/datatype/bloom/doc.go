// Package bloom implements the Bloom filter data type: the BF commands of RedisBloom. A filter has the same bits as it
// would there, so both report the same false positives, and each can read the other's filters.
//
// The head of a filter is its [rdb.Filter.Header]. The bitmaps of all layers lie in a row, which is divided into pages:
//
//	subkey:  page number (u32, big endian)  ->  64 bytes
//
// A page of zeros is not stored. So a filter takes space only as bits are set, and may be far larger than memory.
//
// # Concurrency
//
// Package state is immutable after initialization.
package bloom
