// Package schema defines search indexes, and extracts the indexed values from hashes and JSON documents.
//
// [Parse] reads the arguments of FT.CREATE, and [Index.Args] writes them in the form that is stored and sent to other
// nodes. An [Analyzer] turns a key's [Content] into a [Document]. The caller evaluates the FILTER expression.
//
// # Concurrency
//
// An Index must not change once it is shared. A Loader is immutable. An Analyzer is for one goroutine.
package schema
