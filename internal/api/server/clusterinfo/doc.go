// Package clusterinfo presents the cluster map in the terms of Redis Cluster, for the subcommands of CLUSTER.
//
// # Concurrency
//
// Any goroutine may use a Cluster.
package clusterinfo
