// Package document stores a JSON document in a [collection.Store], and presents it as a tree of [Node] values that are
// read on demand.
//
// Most documents are small, and are read and written whole. So a document of up to 4 KiB is its canonical text, in the
// head. In a larger one, each array, object or string over 1 KiB is replaced by a reference to a B-tree of pages, whose
// leaves hold up to 2 KiB of its text. Inner pages count the entries below each child, so access by index takes O(log
// N). A root page keeps its ID, so a change rewrites none of the containers around it. A large object also has a hash
// index from names to positions, which preserves the order of its members. So a small change reads, writes and logs a
// few subkeys, whatever the document's shape. docs/formats.md has the layout.
//
// Changes stay in memory until [Document.Prepare] and [Document.Commit], which write the pages that differ. One work
// limit bounds the time and memory of every path, deterministically. After the first error, nodes appear empty and
// nothing can be committed; callers check [Document.Err] once, at the end.
//
// # Trade-offs
//
// Reading a whole large document takes a lookup per leaf. JSON.MSET across shards needs package executor, because any
// key can make it fail.
//
// A subkey per value would multiply the size of arrays of numbers, and a list of patches would make reads slow. Package
// jsontext does not normalize numbers as Redis does. JSONPath libraries implement other dialects, and have no work
// limit.
//
// # Concurrency
//
// A Document and its nodes are for one goroutine.
package document
