package main

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestConfirm(t *testing.T) {
	for answer, want := range map[string]string{
		"y\n": "", " YES \n": "", "yes": "", "n\n": "nothing was done", "": "--yes", "\n": "--yes", "maybe\n": "--yes",
	} {
		err := askYes(strings.NewReader(answer), &strings.Builder{}, "Continue?")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", answer, err, want)
		}
	}
}

// TestScriptsAreNotAsked has what scripts have for standard input.
func TestScriptsAreNotAsked(t *testing.T) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	descriptor, err := unix.Dup(int(null.Fd())) // each file closes its own
	if err != nil {
		t.Fatal(err)
	}
	inherited := os.NewFile(uintptr(descriptor), "/dev/stdin") // as the program has it, whatever it is
	defer inherited.Close()
	if isTerminal(null) || isTerminal(inherited) {
		t.Error("the null device is taken for a terminal")
	}
	var stdout, stderr strings.Builder
	code := run(t.Context(), []string{"cluster", "create", "--peers", deadEnd(t)}, inherited, &stdout, &stderr)
	if code != exitFailure || strings.Contains(stderr.String(), "[y/N]") {
		t.Errorf("got exit code %d and %q, want a node that does not answer", code, stderr.String())
	}
}
