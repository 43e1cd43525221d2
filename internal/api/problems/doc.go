// Package problems decides what is wrong with a cluster. [Find] turns [Facts] into the one list that `katakv status`,
// the console and the metrics show. A [Tracker] adds when each problem began.
//
// A list has at most one problem of each [Kind], so its length does not grow with the cluster. It names no keys,
// clients or users: every user with the INFO permission can read it. Hot and big keys are not problems for that reason,
// and because no threshold separates a fault from an intended workload.
//
// Each node judges the cluster map and gossip itself, so the list is available without a quorum. The two sides of a
// network partition report different problems. Comparing successive lists gives the event log, and each node keeps an
// hour of its own metrics in memory for charts. A restart loses both, so the last minutes of a crashed node need
// Prometheus. A replicated time series would be unavailable during the outages that it should explain, and would keep
// an idle cluster writing.
//
// # Concurrency
//
// The package is pure. A Tracker is not safe for concurrent use.
package problems
