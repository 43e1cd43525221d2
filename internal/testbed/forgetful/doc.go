// Package forgetful stands in for [engine.Loader.Cached] in tests and in the simulator, which decide when a read finds
// its data not in memory.
//
// # Concurrency
//
// A [Reader] is as safe for concurrent use as its fields.
package forgetful
