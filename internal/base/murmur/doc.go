// Package murmur has the hash with which Redis fills HyperLogLogs and Bloom filters. Those are interchangeable with
// Redis's only if the results match bit for bit.
//
// # Concurrency
//
// The package has no state.
package murmur
