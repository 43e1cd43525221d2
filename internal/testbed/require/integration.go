package require

import (
	"flag"
	"os"
	"testing"
)

// IntegrationEnv enables the integration tests when it is "1".
const IntegrationEnv = "KATAKV_INTEGRATION"

const integrationHint = "integration test: run `make integration`, or select it with -run"

// IntegrationEnabled reports whether integration tests run. They do with IntegrationEnv, and whenever -run or -bench is
// given, so that a test that was selected by name is never silently skipped. TestMain may call it.
func IntegrationEnabled() bool {
	if !flag.Parsed() {
		flag.Parse()
	}
	given := func(name string) bool { return flag.Lookup(name).Value.String() != "" }
	return os.Getenv(IntegrationEnv) == "1" || given("test.run") || given("test.bench")
}

// Integration skips the test unless [IntegrationEnabled]. A test that starts a process calls it, directly or through
// [Tool], [Root], [Available] or one of the functions that start a Redis.
func Integration(t testing.TB) {
	t.Helper()
	if !IntegrationEnabled() {
		t.Skip(integrationHint)
	}
}
