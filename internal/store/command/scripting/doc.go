// Package scripting has EVAL, FCALL and FUNCTION, and the redis library through which scripts call commands.
//
// # Concurrency
//
// Scripts may run on several goroutines; each has its own Lua state.
package scripting
