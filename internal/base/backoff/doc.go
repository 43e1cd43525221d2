// Package backoff computes the delays between retries. It reads no clock, so pure packages can use it; others wait
// with clock.Sleep.
//
// # Concurrency
//
// An [Exponential] is immutable.
package backoff
