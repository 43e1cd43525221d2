// Package searchindex reads the definitions of a server's search indexes, and recreates them on another. It understands
// FT.INFO of RediSearch, valkey-search and KataKV.
//
// # Concurrency
//
// Any goroutine may call the functions.
package searchindex
