// Package internode has the requests with which nodes manage and read shards: status, audits, snapshots, pages of
// records, cluster map changes, searches and standby replication. Clients cannot send them.
//
// # Concurrency
//
// Package state is immutable after initialization.
package internode
