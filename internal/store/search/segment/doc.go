// Package segment stores the immutable segments of which a search index consists.
//
// A [Builder] turns analyzed documents into a segment, and [Merge] combines segments. A [Segment] reads its bytes in
// place, from the heap or from a mapped file, and verifies those of a file as it reads them (package block). Slices
// that it returns alias those bytes. Deletions are kept outside, in a [Live]. The layout is described in format.go.
//
// The format is KataKV's own, over a byte slice, because the simulator has no files. blevesearch/zapx needs file paths,
// and vellum merges unique tags slowly. Suffix queries scan a dictionary. A stemmer update that changes stems needs a
// new segment version.
//
// # Concurrency
//
// Any number of goroutines may read a Segment. A Builder and a [Postings] belong to one goroutine.
package segment
