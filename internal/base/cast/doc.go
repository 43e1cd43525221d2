// Package cast converts floating-point numbers to integers as Redis does, which is as C does on x86-64. In Go the
// result for numbers out of range depends on the CPU, so replicas on different machines could differ.
//
// # Concurrency
//
// Any goroutine may call the functions.
package cast
