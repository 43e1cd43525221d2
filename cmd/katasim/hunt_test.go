package main

import (
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

// fakeWorker fails seeds 3 and 50 with the mutant "bug", and seed 9 with and without a mutant.
const fakeWorker = `#!/bin/sh
read seed
case $KATASIM_MUTANT/$seed in
bug/3 | bug/50 | */9) error=violation ;;
panics/*) exit 2 ;;
slow/*) echo "SIGQUIT: quit" >&2; exit 2 ;;
killed/*) kill -9 $$ ;;
esac
echo "{\"seed\": $seed, \"error\": \"$error\"}"
`

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestVerdictsOfSeeds(t *testing.T) {
	require.Integration(t)
	exe := writeFile(t, filepath.Join(t.TempDir(), "worker"), fakeWorker)
	for _, test := range []struct {
		name, exe, mutant string
		hints             hints
		seeds             int
		want              verdict
		seed              uint64
	}{
		{"at the limit", exe, "bug", nil, 3, found, 3},
		{"beyond the limit", exe, "bug", nil, 2, missed, 0},
		{"hint", exe, "bug", hints{"bug": 50}, 3, found, 50},
		{"stale hint", exe, "bug", hints{"bug": 51}, 3, found, 3},
		{"panic", exe, "panics", nil, 1, found, 1},
		{"timeout", exe, "slow", nil, 1, missed, 0},
		{"fails without the mutant", exe, "harmless", nil, 9, broken, 0},
		{"worker is killed", exe, "killed", nil, 1, broken, 0},
		{"worker cannot start", exe + "-missing", "bug", nil, 3, broken, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := hunt{from: 1, seeds: test.seeds, finds: 1, hints: test.hints}
			f := h.look(t.Context(), test.exe, &mutant{name: test.mutant})
			if f.verdict != test.want || f.seed != test.seed {
				t.Errorf("got %q, want %s with seed %d", f.line(), test.want, test.seed)
			}
			if err := conclude(io.Discard, []finding{f}); (err == nil) != (test.want == found) {
				t.Errorf("the hunt ends with the error %v", err)
			}
		})
	}
}

func TestVerdictsOfGoTests(t *testing.T) {
	require.Integration(t)
	root := t.TempDir()
	writeFile(t, filepath.Join(root, "go.mod"), "module p\n")
	writeFile(t, filepath.Join(root, "p.go"), "package p\nfunc ok() bool { return true }\n")
	writeFile(t, filepath.Join(root, "p_test.go"), `package p
import "testing"
func TestDetects(t *testing.T) { if !ok() { t.Fail() } }
func TestPasses(t *testing.T) {}
func TestFails(t *testing.T) { t.Fail() }
func TestSkips(t *testing.T) { t.Skip() }
`)
	m := mutant{name: "bug", testPackage: ".", edits: []edit{{"p.go", "true", "false"}}}
	var h hunt
	if err := h.prepare(root, t.TempDir(), []mutant{m}); err != nil {
		t.Fatal(err)
	}
	for test, want := range map[string]verdict{
		"TestDetects": found, "TestPasses": missed, "TestFails": broken, "TestSkips": broken, "TestAbsent": broken,
	} {
		m.test = test
		if f := h.look(t.Context(), "", &m); f.verdict != want {
			t.Errorf("%s: got %q, want %s", test, f.line(), want)
		}
	}
}

func TestMutantAfterTheDeadlineDoesNotFail(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	h := hunt{seeds: 1, finds: 1}
	f := h.look(ctx, "unused", &mutant{name: "bug"})
	if err := conclude(io.Discard, []finding{f}); f.verdict != notRun || err != nil {
		t.Errorf("got %q and %v, want %q and no error", f.verdict, err, notRun)
	}
}

func TestRewriteHints(t *testing.T) {
	path := writeFile(t, filepath.Join(t.TempDir(), "seeds.txt"), "a 1\nb 2\nc 3\nremoved 4\n")
	all := []mutant{{name: "a"}, {name: "b"}, {name: "c"}}
	findings := []finding{{mutant: &all[0], verdict: found, seed: 7}, {mutant: &all[1], verdict: notRun}}
	if err := rewriteHints(path, all, findings); err != nil {
		t.Fatal(err)
	}
	want := hints{"a": 7, "b": 2, "c": 3}
	if got, err := readHints(path); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestSelection(t *testing.T) {
	all := []mutant{{name: "a"}, {name: "b", rare: true}, {name: "c"}, {name: "d", rare: true}}
	orders := func(s selection) []string {
		seen := make(map[string]bool)
		for s.seed = range uint64(20) {
			chosen, err := s.choose(all)
			if err != nil {
				t.Fatal(err)
			}
			names := ""
			for _, m := range chosen {
				names += m.name
			}
			seen[names] = true
		}
		return slices.Sorted(maps.Keys(seen))
	}
	for s, want := range map[selection][]string{
		{}:                           {"abcd"},
		{quick: true}:                {"ac"},
		{rare: true, shuffled: true}: {"bd", "db"},
		{sample: 1}:                  {"a", "c"},
		{only: "d,a"}:                {"da"},
	} {
		if got := orders(s); !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", s, got, want)
		}
	}
}
