// Package keyspace has the commands on keys of any type and on whole databases, and the requests with which a node asks
// each shard for its share of a database.
//
// # Concurrency
//
// Package state is immutable after initialization.
package keyspace
