// Package refusals makes it visible when a client runs into a limit, because many libraries swallow errors. The ports
// of a node pass such errors to one [Recorder], which feeds the log, a metric, INFO and `katakv status`.
//
// Every user with the INFO permission can read the recorded messages, so they contain no keys or values.
//
// # Concurrency
//
// All methods may be called from any goroutine. Only [Recorder.Run] blocks or logs. The others take one leaf lock.
package refusals
