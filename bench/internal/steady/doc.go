// Package steady measures throughput under lasting load. `make bench-steady` runs it.
//
// A trial starts one server or cluster, fills it if the load needs data, and runs the load at full speed: six
// connections send pipelines of 100 operations. It reports each window of [Options.Interval], and judges the second
// half of the windows, by when expiry, compactions and eviction must keep pace.
//
// # Loads
//
//	expiring    new keys with a TTL of 5 to 20 s. Three sevenths are strings of 1,000 bytes. The others are hashes,
//	            sets, sorted sets and lists with 12 elements of 100 bytes, each followed by EXPIRE
//	fields      the same, but an eighth of the keys are hashes of three fields from HSETEX. Kvrocks lacks that command,
//	            and gets HSET and EXPIRE
//	grown       as expiring, but two commands write each collection, so KataKV stores its elements separately
//	rebuilt     30,000 collections with 48 such elements, each deleted and written again
//	queue       a list and a sorted set of 120,000 waiting jobs, with a hash for each. One is added, and the oldest is
//	            read and deleted
//	cache       GET and SET of skewed keys under allkeys-lru, with a maxmemory of half the memory. Kvrocks evicts nothing
//	overwrites  SET of 1,000 bytes, on keys that hold three times the memory. Only this load counts the page cache as
//	            memory, and so has twice as much, and needs root
//
// The first two also run on three nodes, with one shard and with 16. Those sync each write, and have no peer.
//
// # Columns
//
//	commands/s   successful commands; an EXPIRE counts as one
//	of Kvrocks   commands/s relative to Kvrocks in the same round
//	of start     commands/s relative to the server's own first window
//	worst window the lowest throughput of a window, relative to the mean
//	slowest      the longest time from sending a pipeline to its last reply
//	errors       error replies, and data that is missing; in the whole trial
//	expired/s    the increase of expired_keys, on all nodes
//	layers       the depth of level 0, at the end of a window
//	RSS, disk    the largest resident set, and the allocated bytes of the data directory at the end of a window
//
// Layers, RSS and disk are those of the largest node and window.
//
// # Concurrency
//
// [Run] blocks. A trial has one goroutine for each connection.
package steady
