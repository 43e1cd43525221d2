// Package codec decodes the fields of binary formats: varints, single bytes and length-prefixed strings. The formats
// themselves belong to the packages that use it.
//
// # Concurrency
//
// A [Decoder] is not safe for concurrent use.
package codec
