// Package query parses the query language of FT.SEARCH and FT.AGGREGATE.
//
// [Parse] returns a tree that needs no further interpretation: parameters are substituted, fields are numbers, terms
// are normalized, stop words are gone, and a word is expanded to its stem and phonetic code.
//
// # Concurrency
//
// The package has no mutable state. Several goroutines may read one Query.
package query
