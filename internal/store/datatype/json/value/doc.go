// Package value validates, scans and formats JSON text.
//
// [Compact] turns any valid text into the canonical form, which is what RedisJSON prints: no whitespace, unique member
// names, minimal escapes and shortest floats. All other functions expect that form. On damaged text their results are
// meaningless, but they do not panic.
//
// # Concurrency
//
// The package has no mutable state.
package value
