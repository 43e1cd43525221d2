// Package require lets a test say what it needs from the machine. If a tool or a right is missing, the test is skipped.
// With KATAKV_REQUIRE=1 it fails instead: .ci/run sets that after installing everything, so that no skip goes
// unnoticed. A test with such a need is an [Integration] test, so a plain `go test ./...` runs the same tests whatever
// is installed.
//
//	redisCLI := require.Tool(t, "redis-cli")
//	rng := rand.New(rand.NewPCG(require.Seed(t), 0))
//
// Only tests may import it; internal/testbed/tidy checks that.
//
// # Concurrency
//
// The functions start no goroutines. They may be called where t.Fatal and t.Skip may be called: from the test's own
// goroutine.
package require
