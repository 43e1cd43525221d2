// Package json implements the JSON data type: the commands of RedisJSON. Package value handles text, package document
// storage, and package jsonpath paths; none of them depends on commands.
//
// # Concurrency
//
// Package state is immutable after initialization.
package json
