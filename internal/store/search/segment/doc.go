// Package segment stores the immutable segments of which a search index consists.
//
// A [Builder] turns analyzed documents into a segment, and [Merge] combines segments. A [Segment] reads its bytes in
// place, from the heap or from a mapped file, and verifies those of a file as it reads them (package block). Slices
// that it returns alias those bytes. Deletions are kept outside, in a [Live]. The layout is described in format.go.
//
// # Concurrency
//
// Any number of goroutines may read a Segment. A Builder and a [Postings] belong to one goroutine.
package segment
