// Package aggregate runs the steps of FT.AGGREGATE, and the FILTER of FT.CREATE.
//
// [Steps] parses the steps and binds them to an index. The resulting [Plan] is a series of stages. A stage streams rows
// through APPLY and FILTER into a collector, which holds either groups or the top rows. Each [Shard] runs the first
// stage and encodes its collector. [Plan.Merge] combines these partial results and runs the other stages.
//
// A result depends neither on how documents are divided among shards nor on the order in which they arrive. Ties are
// broken by a row's rank, which is its key in the first stage and its position afterwards. Sums are exact until they
// are rounded once. Samples and approximations are functions of the set of rows.
//
// Errors for clients are of the type *katakv.Error.
//
// # Concurrency
//
// A Plan and a Filter are immutable. Steps and a Shard belong to one goroutine.
package aggregate
