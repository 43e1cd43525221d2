// Package checktest helps to test checkers: it parses histories from text, and compares findings and CPU times.
//
// # Concurrency
//
// The functions keep no state.
package checktest
