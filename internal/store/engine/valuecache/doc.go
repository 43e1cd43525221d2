// Package valuecache keeps values that were read or written lately in front of an engine. A hit costs a hash and a
// comparison instead of a search through memtables and files.
//
// A read never returns a value that is older than the last commit that had returned before the read began. For that,
// the engine informs the cache of each change when the change is visible in the engine, and before the commit returns:
//
//	reader:  Get, not found, saves the version - reads the engine - Add, if the version is unchanged
//	writer:  changes the engine - Set, Delete, DeleteRange: increments the version - returns
//
// So if a reader reads the engine before a change and calls Add after it, Add does nothing. If it calls Add between the
// change of the engine and the call of Set, Set replaces or removes the value.
//
//	Cache ── segment ── buckets ── places of entries
//	         mutex   ── chunks  ── entries: key and value
//	         version
//
// The cache grows with what is read, and with what the leaders of shards write, as clients will ask them for it. What a
// node writes as a follower is not kept, so that its memory is left for what it is asked for. Large values are kept
// only once they have been read.
//
// Entries are appended to chunks of memory without pointers. So the garbage collector spends no time on them, and the
// cache may be as large as the machine allows. The oldest chunk is dropped for a new one; values that were read since
// they were added move to the new one.
//
// When a range is deleted, as replicas are created, moved or emptied, each segment removes its entries of that range
// when it is used the next time, or by Sweep.
//
// # Concurrency
//
// All methods may be called from any goroutine, except that two goroutines must not change the same key at the same
// time.
package valuecache
