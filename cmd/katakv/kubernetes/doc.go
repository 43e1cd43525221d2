// Package kubernetes asks the API server, from inside a pod, whether the pod's StatefulSet still wants pods. A stopping
// node uses the answer to distinguish an update from an uninstall.
//
// The pod's API token can read two objects: its StatefulSet and its namespace. An uninstall also deletes the service
// account, so status 401 for an unexpired token means removal. Other errors, including 403, never end the wait of a
// degraded cluster.
//
// A timeout could not detect an uninstall, because a repair can take longer than any acceptable uninstall. DNS and a
// mounted ConfigMap do not change when the StatefulSet is scaled to zero.
//
// # Concurrency
//
// A [StatefulSet] is immutable. Any goroutine may use it.
package kubernetes
