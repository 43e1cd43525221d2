// Package readahead bounds what a node reads from the disk ahead of its commands and sweeps. There are three limits:
//
//	reads under way     the goroutines of the Loader, for warm-ups and for [Loan.ReadAhead]
//	one warm-up         its Allowance, which the engine's caches keep until the core has used it
//	all large parts     the Loader's bytes, of which each running part has a Loan
//
// A part that exceeds the allowance is stopped. One that only exceeds the node's bytes waits for other parts, or
// stops reading ahead.
//
// # Concurrency
//
// A [Loader] and an [Allowance] may be used from any goroutine. A [Loan] belongs to one.
package readahead
