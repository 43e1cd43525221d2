// Package smoke has the one test of `go test ./...` that starts real processes. It builds the program and checks that a
// three-node cluster keeps acknowledged writes through a crash and a restart. It needs only Go.
//
// # Concurrency
//
// The test has one client.
package smoke
