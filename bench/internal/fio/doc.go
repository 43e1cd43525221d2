// Package fio measures the limit of a disk with the program fio. Goroutines that block in reads reach only a third of
// that.
//
// # Concurrency
//
// [ReadRate] blocks until fio has ended.
package fio
