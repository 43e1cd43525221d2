// Package harness starts clusters of the real binary for the tests of the packages beside it, writes to them while they are
// hurt, and judges what they answer afterwards.
//
// `make integration` builds the binary once and names it in KATAKV_BIN. Without that variable, each package builds its own.
// Clusters have directories of their own, so that tests may run side by side, within a package and in several.
//
// # Concurrency
//
// Helpers belong to their test's goroutine unless they say otherwise.
package harness
