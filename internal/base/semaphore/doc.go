// Package semaphore is a counting semaphore for callers that learn of a cancellation only by polling.
//
// # Concurrency
//
// Any goroutine may acquire or release a token.
package semaphore
