// Package problems decides what is wrong with a cluster. [Find] turns [Facts] into the one list that `katakv status`,
// the console and the metrics show. A [Tracker] adds when each problem began.
//
// A list has at most one problem of each [Kind], so its length does not grow with the cluster. It names no keys,
// clients or users: every user with the INFO permission can read it.
//
// # Concurrency
//
// The package is pure. A Tracker is not safe for concurrent use.
package problems
