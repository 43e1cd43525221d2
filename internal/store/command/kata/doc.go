// Package kata has the KATA commands: conditional reads and writes by revision, and the prefixes IN, WITH, JOURNEY,
// ONCE and EACH.
//
// # Concurrency
//
// Package state is immutable after initialization.
package kata
