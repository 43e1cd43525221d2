// Package simformation simulates how single nodes with a peer list become one cluster. It runs the shipped decisions of
// package bootstrap under any order of starts, kills, lost requests and wiped volumes, drawn from one seed. In some
// seeds another deployment has the same names and secret. Volumes and the commit of a cluster map are models: package
// sim covers Raft, and the growth that follows.
//
// # Concurrency
//
// None: each process is a coroutine, and [Run] resumes one at a time.
package simformation
