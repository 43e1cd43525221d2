package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/internal/testbed/sim"
)

func TestCommandLine(t *testing.T) {
	tests := []struct {
		name string
		args string
		code int
		want string
	}{
		{"help", "--help", exitOK, "katasim replay SEED"},
		{"help of a command", "run --help", exitOK, "-seeds"},
		{"no such command", "rnu", exitUsage, "there is no command"},
		{"faults", "faults", exitOK, "power-of-all"},
		{"list of mutants", "mutants --list --only local-reads", exitOK, "local-reads "},
		{"a seed passes", "replay 1 --quiet --safety 2s", exitOK, "trace"},
		{"story", "replay 1 --safety 2s --about leads", exitOK, "leads s1"},
		{"nothing to minimize", "minimize 1 --safety 1s", exitOK, "does not fail"},
		{"seed is no number", "replay one", exitUsage, "not a decimal"},
		{"no seed", "replay", exitUsage, "want SEED"},
		{"no such fault", "replay 1 --without rain", exitUsage, "no fault is named"},
		{"no seeds", "run --seeds 0", exitUsage, "positive"},
		{"faults and loads", "replay 1 --safety 1s --faults lag/2s --loads jobs --about loads", exitOK, "[lag/2s]"},
		{"fault without interval", "replay 1 --faults kill", exitUsage, "as in kill/2s"},
		{"no such load", "mutants --loads x", exitUsage, "no load is named"},
		{"two sets of mutants", "mutants --quick --rare", exitUsage, "only one of"},
		{"no workers", "mutants --workers 0", exitUsage, "positive"},
		{"hints for other plans", "mutants --rewrite --contend", exitUsage, "remove --contend"},
		{"no such mutant", "mutants --only x", exitUsage, "no mutant is named"},
		{"no such flag", "run --sedes 5", exitUsage, "sedes"},
		{"pebble or not", "replay 1 --pebble maybe", exitUsage, "not \"maybe\""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var out bytes.Buffer
			if code := run(t.Context(), strings.Fields(test.args), &out, &out); code != test.code {
				t.Errorf("got exit code %d, want %d: %s", code, test.code, &out)
			}
			if !strings.Contains(out.String(), test.want) {
				t.Errorf("got %q, want it to contain %q", &out, test.want)
			}
		})
	}
}

func TestRunStopsAtItsCPULimit(t *testing.T) {
	require.Integration(t)
	var out bytes.Buffer
	code := run(t.Context(), strings.Fields("run --cpu 1ns --workers 1 --safety 1s"), &out, &out)
	if code != exitOK || !strings.Contains(out.String(), "\n1 passed, 0 failed") {
		t.Errorf("got exit code %d and %q, want one passed seed", code, &out)
	}
}

func TestEveryFaultIsDescribed(t *testing.T) {
	names := sim.FaultNames()
	for _, name := range names {
		if effects[name] == "" {
			t.Errorf("nothing says what the fault %s does", name)
		}
	}
	if len(effects) != len(names) {
		t.Errorf("%d faults are described, of %d", len(effects), len(names))
	}
}
