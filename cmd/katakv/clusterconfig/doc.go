// Package clusterconfig parses the arguments of `katakv set` into changes of the cluster map.
//
// # Concurrency
//
// Any goroutine may call [Parse].
package clusterconfig
