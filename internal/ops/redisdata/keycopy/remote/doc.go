// Package remote connects to Redis, Valkey and KataKV servers: URLs, Sentinel discovery, INFO, pipelines, and the
// classification of errors.
//
// # Concurrency
//
// One goroutine at a time may use a [Conn]. A [Server] or [Pool] may be shared once its fields are set.
package remote
