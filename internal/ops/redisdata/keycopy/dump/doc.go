// Package dump handles whole values in the format of DUMP: it reads them, compares them regardless of their encoding,
// and writes large ones atomically in chunks.
//
// # Concurrency
//
// There is no shared state. [Replacement.Write] starts goroutines, and waits for them.
package dump
