package main

import (
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

func buildOfAllMutants(t *testing.T) *mutantBuild {
	t.Helper()
	root, all, err := readMutants()
	if err != nil {
		t.Fatal(err)
	}
	var h hunt
	if err := h.prepare(root, t.TempDir(), all); err != nil {
		t.Fatal(err)
	}
	return h.build
}

func TestMutantsMatchTheSource(t *testing.T) { buildOfAllMutants(t) }

func TestMutantsCompile(t *testing.T) {
	require.Integration(t)
	if _, err := buildOfAllMutants(t).simulator(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestParseMutant(t *testing.T) {
	m, err := parseMutant("m", "It\nbreaks.\n\n@@ rare\n@@ needs splits power\n\n@@ file a.go\n@@ was\nx\ny\n@@ is\n\n@@ end\n@@ file b.go\n@@ was\nz\n@@ is\nw\n@@ end\n")
	if err != nil {
		t.Fatal(err)
	}
	if m.about != "It breaks." || !m.rare || !slices.Equal(m.needs, needs{"splits", "power"}) || len(m.edits) != 2 || m.edits[0] != (edit{"a.go", "x\ny", ""}) || m.edits[1] != (edit{"b.go", "z", "w"}) {
		t.Errorf("got %+v", m)
	}
	for _, text := range []string{"", "It breaks.\n", "It breaks.\n\n@@ file a.go\n@@ was\nx\n@@ end\n", "\n@@ file a.go\n@@ was\nx\n@@ is\ny\n@@ end\n"} {
		if _, err := parseMutant("m", text); err == nil {
			t.Errorf("%q was taken", text)
		}
	}
}

func TestParseMutantOptions(t *testing.T) {
	for option, valid := range map[string]bool{
		"plan --contend --loads jobs": true, "test internal/x TestY": true,
		"plan --rain": false, "test TestY": false, "rear": false,
	} {
		_, err := parseMutant("m", "It breaks.\n\n@@ "+option+"\n\n@@ file a.go\n@@ was\nx\n@@ is\ny\n@@ end\n")
		if (err == nil) != valid {
			t.Errorf("%q: got the error %v, want valid = %v", option, err, valid)
		}
	}
}
