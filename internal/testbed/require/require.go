package require

import (
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"testing"
)

// Names of the environment variables that this package reads.
const (
	// StrictEnv turns skips into failures when it is "1".
	StrictEnv = "KATAKV_REQUIRE"

	// SeedEnv holds the run's seed as a decimal uint64.
	SeedEnv = "KATAKV_SEED"

	// SeedsEnv holds the number of seeds for tests that run with several, as a decimal number.
	SeedsEnv = "KATAKV_SEEDS"

	// FullEnv asks for the full size of a measurement when it is "1"; otherwise tests take a sample.
	FullEnv = "KATAKV_FIGURES"
)

// defaultSeed is the seed without SeedEnv. It is fixed, so that a plain `go test` does the same each time.
const defaultSeed = 1

// Tool returns the path of an executable in PATH. If there is none the test is skipped, or fails with StrictEnv.
func Tool(t testing.TB, name string) string {
	t.Helper()
	Integration(t)
	path, err := exec.LookPath(name)
	if err != nil {
		missing(t, name+" is not installed")
	}
	return path
}

// Linux skips the test on other systems. feature names what the test needs, such as "/proc".
func Linux(t testing.TB, feature string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux, for " + feature)
	}
}

// Root skips the test unless it runs as the superuser on Linux. With StrictEnv, another user makes it fail instead.
func Root(t testing.TB) {
	t.Helper()
	Integration(t)
	Linux(t, "mounts and namespaces")
	if os.Geteuid() != 0 {
		missing(t, "needs to run as the superuser")
	}
}

// Available skips the test if err is not nil, which says what is missing. With StrictEnv the test fails instead.
func Available(t testing.TB, err error) {
	t.Helper()
	Integration(t)
	if err != nil {
		missing(t, err.Error())
	}
}

// Seed returns the seed from which randomised tests derive theirs: SeedEnv, or a fixed default. Tests print their seed
// when they fail.
func Seed(t testing.TB) uint64 {
	t.Helper()
	text := os.Getenv(SeedEnv)
	if text == "" {
		return defaultSeed
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s=%q is not a decimal uint64: %v", SeedEnv, text, err)
	}
	return seed
}

// Seeds returns n seeds, or as many as SeedsEnv says, for a test that runs with several. The first one is Seed. To
// repeat one of them alone, set SeedEnv to it and SeedsEnv to 1.
func Seeds(t testing.TB, n int) []uint64 {
	t.Helper()
	if text := os.Getenv(SeedsEnv); text != "" {
		count, err := strconv.ParseUint(text, 10, 32)
		if err != nil || count == 0 {
			t.Fatalf("%s=%q is not a number of seeds", SeedsEnv, text)
		}
		n = int(count)
	}
	first := Seed(t)
	seeds := make([]uint64, n)
	for i := range seeds {
		seeds[i] = first + uint64(i)
	}
	return seeds
}

// Full reports whether a measurement should run at its full size.
func Full() bool { return os.Getenv(FullEnv) == "1" }

// Measurement skips a test that only measures, unless figures were asked for. Other tests check the same behaviour.
func Measurement(t testing.TB) {
	t.Helper()
	if !Full() {
		t.Skip("only measures: run by make figures")
	}
}

// missing skips the test, or fails it with StrictEnv.
func missing(t testing.TB, why string) {
	t.Helper()
	if os.Getenv(StrictEnv) == "1" {
		t.Fatalf("%s, and %s=1 forbids to skip", why, StrictEnv)
	}
	t.Skip(why)
}
