// Package importer has what only `katakv import` needs: the survey of a Redis ([Look]), RDB files as a source
// ([LoadFile]), and a KataKV cluster as the target of [keycopy.Run].
//
// # Concurrency
//
// Any goroutine may call the functions. A target serves one run at a time.
package importer
