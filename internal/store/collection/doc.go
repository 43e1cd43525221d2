// Package collection has the [Store] that holds a collection, and the data structures that several types share: [Map]
// for hashes and sets, and [Counted] for lists and sorted sets. The types themselves are below package datatype.
//
// A small collection is packed into the head, which is in the record of its key: it takes one read and one write. A
// large one has a subkey for each element, so that a change writes only what it changes.
//
// # Ranks
//
// ZRANK, ZCOUNT and LINDEX ask how many elements precede one, so [Counted] keeps a tree of counts beside the elements.
// Among a million elements, an insertion writes three small records, and a rank reads up to 256 children on each level.
// That should take under a millisecond, and ZADD should log only a few hundred bytes. Blocks of elements would save
// little disk space, and each insertion would log a whole block. Tree nodes are removed only when empty.
//
// # Caches
//
// Two caches avoid iterators. For reads, the children of a tree node are cached as one value, a group, while the
// collection does not change. So is a hash or set of up to 2,048 elements. After a change, reading a range takes an
// iterator step per element. For writes, the leader caches complete ranges of subkeys.
//
// Results never depend on a cache, because another leader may have to repeat a prepared SPOP. That command draws a
// window of hashes and a position in it until it finds a member.
//
// # Concurrency
//
// None: a Store belongs to the one command that uses it.
package collection
