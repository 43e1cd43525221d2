// Package kubernetes asks the API server, from inside a pod, whether the pod's StatefulSet still wants pods. A stopping
// node uses the answer to distinguish an update from an uninstall.
//
// # Concurrency
//
// A [StatefulSet] is immutable. Any goroutine may use it.
package kubernetes
