// Package streamsink appends change events (CDC) to the Redis streams that the setting feed-streams names. Package feed
// decides what to append.
//
// # Concurrency
//
// [Run] starts a goroutine for each stream, and waits for them. Any goroutine may call [Check].
package streamsink
