// Package ratelimit limits the byte rate of background work. It reads no clock.
//
// # Concurrency
//
// A [Limiter] is not safe for concurrent use.
package ratelimit
