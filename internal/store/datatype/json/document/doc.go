// Package document stores a JSON document in a [collection.Store], and presents it as a tree of [Node] values that are
// read on demand.
//
// A small document is its canonical text, in the head. In a large one, each large array, object or string is replaced
// by a reference to a B-tree of pages, whose leaves hold its text. A large object also has a hash index from names to
// positions. So a small change reads and writes a few subkeys, whatever the document's shape. docs/formats.md has the
// layout.
//
// Changes stay in memory until [Document.Prepare] and [Document.Commit]. After the first error, nodes appear empty and
// nothing can be committed; callers check [Document.Err] once, at the end.
//
// # Concurrency
//
// A Document and its nodes are for one goroutine.
package document
