// Package bloom implements the Bloom filter data type: the BF commands of RedisBloom. A filter has the same bits as it
// would there, so both report the same false positives, and each can read the other's filters.
//
// The head of a filter is its [rdb.Filter.Header]. The bitmaps of all layers lie in a row, which is divided into pages:
//
//	subkey:  page number (u32, big endian)  ->  64 bytes
//
// A page of zeros is not stored. So a filter takes space only as bits are set, and may be far larger than memory.
//
// An addition writes one page per probe. A command requests its pages together, through Store.Subkeys, so that they are
// read from the disk in parallel. A lookup reads one probe of each item, then two more, and only then the rest, so an
// absent item costs about three reads.
//
// # Trade-offs
//
// A dense filter takes about a fifth more space than its bits. Loading or saving 1 GiB handles 17 million subkeys. An
// addition to a filter that exceeds memory reads the disk once for each probe.
//
// A blocked filter, with all probes of an item in one page, would have other bits than Redis's. With the 1 KiB pages of
// strings, an addition would log 8 KiB. With an effect that sets bits, followers would read the disk when they apply
// it.
//
// # Concurrency
//
// Package state is immutable after initialization.
package bloom
