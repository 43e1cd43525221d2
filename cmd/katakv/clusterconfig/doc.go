// Package clusterconfig lists the settings of a running cluster, and parses them into changes of the cluster map.
//
// # Concurrency
//
// [Settings] is read-only. Any goroutine may call [Parse].
package clusterconfig
