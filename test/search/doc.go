// Package search tests indexes and the FT.* commands on real clusters.
//
// # Concurrency
//
// There are only tests. Each has a cluster to itself while it runs.
package search
