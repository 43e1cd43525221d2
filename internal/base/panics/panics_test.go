package panics_test

import (
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/testbed/require"
)

func faultyRequest() (failed bool) {
	defer panics.Recover("test", func() { failed = true })
	panic("planted")
}

func TestPanicsAreCountedAndLogged(t *testing.T) {
	var log strings.Builder
	defer panics.Contain(slog.New(slog.NewTextHandler(&log, nil)))()
	for range 2000 {
		if !faultyRequest() {
			t.Fatal("the request has not failed")
		}
	}
	if stacks := strings.Count(log.String(), "faultyRequest("); panics.Count() != 2000 || stacks != 102 {
		t.Errorf("got %d panics and %d stack traces, want 2000 and 102", panics.Count(), stacks)
	}
}

func TestNothingIsRecoveredByDefault(t *testing.T) {
	defer func() {
		if got := recover(); got != "planted" {
			t.Errorf("got %v, want the panic", got)
		}
	}()
	faultyRequest()
}

func TestFatalEndsTheProcess(t *testing.T) {
	require.Integration(t)
	if os.Getenv("PANICS_TEST_CHILD") != "" {
		defer panics.Contain(slog.New(slog.DiscardHandler))()
		defer panics.Recover("test", nil)
		defer panics.Fatal()
		panic("planted")
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+t.Name())
	child.Env = append(os.Environ(), "PANICS_TEST_CHILD=1")
	if out, err := child.CombinedOutput(); err == nil || !strings.Contains(string(out), "panic: planted") {
		t.Errorf("got %v and %q, want a crash", err, out)
	}
}
