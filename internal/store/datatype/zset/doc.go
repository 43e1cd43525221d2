// Package zset is the sorted set type, with the geospatial indexes that are stored in sorted sets.
//
// # Concurrency
//
// Package state is immutable after initialization.
package zset
