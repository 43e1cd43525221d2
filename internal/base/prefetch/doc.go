// Package prefetch asks the CPU to load memory into its cache, without waiting for it.
//
// A search in a large hash table mostly waits for memory, once for each pointer that it follows. If many keys are
// searched, their waits can overlap: prefetch the first step for all of them, then the second, and only then search.
// That is a hint: it changes no result, and any address is allowed.
//
// # Concurrency
//
// The functions may be called from any goroutine, also for memory that another one writes.
package prefetch
