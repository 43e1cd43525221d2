// Package exporter has what only `katakv export` needs: a Redis as the target of [keycopy.Run] ([ToRedis]), and RDB
// files ([WriteFile]).
//
// # Concurrency
//
// Any goroutine may call the functions, and use a target.
package exporter
