// Package tidy checks the source tree: packages import only from their own layer or below, each dependency has one
// owner, pure packages contain nothing that a simulation cannot repeat, every package has a description, links in the
// documentation resolve, tests do not sleep without a reason, and there are no stray files. It needs nothing but Go.
//
// `go test ./internal/testbed/tidy` runs all checks on this tree, and each check on a small broken tree in which it
// must find an error. A check is a function from a [Tree] to findings. A finding is one line with the place, the rule,
// and what to do.
//
// tables.go contains the rules. A new dependency gets an owner there and a page in docs/decisions/.
//
// # Concurrency
//
// A Tree is read-only once loaded; checks may run in parallel.
//
// # Left to others
//
// The linter checks formatting, and everything that needs types: see .golangci.yml.
package tidy
