// Package vector stores the vectors of one field of one segment, and finds the nearest ones to a query.
//
// [Write] and [Merge] encode a [Column], and [Open] reads it in place. Without a graph, a search scans the column. With
// one, it walks an HNSW graph (Malkov and Yashunin, 2016) over vectors quantized to 8 bits, unless a filter makes the
// scan cheaper. The graph only selects candidates: reported distances always come from the full vectors.
//
// A distance is never NaN. An undefined one is +Inf, and the cosine distance from a zero vector is 1.
//
// The same input gives the same bytes and results. Between CPU architectures, distances may differ in their last bits.
//
// # Concurrency
//
// A Column is immutable. Any number of goroutines may search and merge it.
package vector
