// Package aof reads Redis's append-only files (AOF): the manifest that lists the files from Redis 7.0 on, and the
// commands in one file. It knows no commands, and leaves an RDB preamble to package rdb.
//
//	r := aof.NewReader(file, start)
//	count, err := r.Next()         // until io.EOF
//	arg, err := r.AppendArg(nil, maxBytes) // count times
//
// Source: the behavior of Redis 7.0 to 8.8 and Valkey 9 at their start.
//
// # Concurrency
//
// None: a [Reader] belongs to its caller.
package aof
