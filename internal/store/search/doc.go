// Package search executes FT.SEARCH, FT.AGGREGATE, FT.HYBRID, FT.TAGVALS and FT.INFO over the shards of an index.
//
// The client's node calls [Parse], and then runs rounds: it sends the message of [Request.Next] to every shard, each
// shard calls [Answer], and [Request.Receive] merges the answers. Shards keep no state between rounds. All documents of
// a reply come from the last round, and so from one snapshot of each shard. A cursor runs one request for each
// batch of rows: see [Scan].
//
// The packages below this one define indexes (schema, text), parse queries (query), store indexes and keep them current
// (segment, vector, indexer), and evaluate queries (match, aggregate).
//
// # Concurrency
//
// A Request is for one goroutine. Answer may be called from any goroutine.
package search
