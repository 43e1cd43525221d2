// Package monitoring records what the clients of a Redis port do, and answers the commands that report it: INFO, ROLE,
// SLOWLOG, COMMANDLOG, LATENCY, MEMORY, ACL LOG and HOTKEYS.
//
// # Concurrency
//
// All methods may be called from any goroutine. Each log has a lock, under which no other one is taken.
package monitoring
