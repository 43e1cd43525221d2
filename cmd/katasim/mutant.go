package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mutantDir is the directory of the planted bugs, relative to the root of the repository.
const mutantDir = "internal/testbed/sim/testdata/mutants"

const mutantSuffix = ".mutant"

// mutant is a bug that is planted on purpose, as a change of source text:
//
//	What it does, in a sentence or two.
//
//	@@ file internal/raft/replica/replica.go
//	@@ was
//	text that stands in the file exactly once
//	@@ is
//	what takes its place
//	@@ end
//
// Outside function bodies, an edit may only add lines, such as an import, a field or a method. They are present with
// every mutant, and must have no effect by themselves. These optional lines precede the first edit:
//
//	@@ rare                       not part of --quick: a find can take over 1.5 CPU seconds (see --finds), or a build
//	@@ needs splits power         skip seeds whose plans lack one of these features or faults: see [needs]
//	@@ plan --contend --safety 9s change each plan, with the flags of katasim run
//	@@ test internal/x TestName   run this Go test instead of seeds
//
// The test must be deterministic, unless it is in test/. Those start real nodes with the mutant, and are always rare.
//
// The product contains no trace of mutants: see [writeOverlay]. If the code that a mutant edits changes, its text is no
// longer found, and that is reported.
type mutant struct {
	name, about       string
	rare              bool
	needs             needs
	plan              string
	testPackage, test string
	edits             []edit
}

type edit struct{ file, was, is string }

// readMutants finds the repository of the working directory, and reads all its mutants, sorted by name.
func readMutants() (root string, all []mutant, err error) {
	root, err = repository()
	if err != nil {
		return "", nil, err
	}
	paths, err := filepath.Glob(filepath.Join(root, mutantDir, "*"+mutantSuffix))
	if err != nil || len(paths) == 0 {
		return "", nil, errors.Join(err, fmt.Errorf("no mutants in %s: run it inside the repository",
			filepath.Join(root, mutantDir)))
	}
	slices.Sort(paths)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return "", nil, fmt.Errorf("read a mutant: %w", err)
		}
		m, err := parseMutant(strings.TrimSuffix(filepath.Base(path), mutantSuffix), string(text))
		if err != nil {
			return "", nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, m)
	}
	return root, all, nil
}

// parseMutant parses the file of a mutant.
func parseMutant(name, text string) (mutant, error) {
	head, rest, _ := strings.Cut(text, "\n@@ file ")
	parts := strings.Split(head, "\n@@ ")
	m := mutant{name: name, about: strings.Join(strings.Fields(parts[0]), " ")}
	for _, option := range parts[1:] {
		if err := m.parseOption(strings.TrimSpace(option)); err != nil {
			return m, err
		}
	}
	for rest != "" {
		var e edit
		var ok [3]bool
		e.file, rest, ok[0] = strings.Cut(rest, "\n@@ was\n")
		e.was, rest, ok[1] = strings.Cut(rest, "\n@@ is\n")
		e.is, rest, ok[2] = strings.Cut(rest, "\n@@ end\n")
		_, rest, _ = strings.Cut(rest, "@@ file ")
		if !ok[0] || !ok[1] || !ok[2] {
			return m, errors.New("an edit is not of the form: @@ file, @@ was, @@ is, @@ end")
		}
		m.edits = append(m.edits, e)
	}
	if m.about == "" || len(m.edits) == 0 {
		return m, errors.New("it says nothing of what it does, or does nothing")
	}
	return m, nil
}

// parseOption parses one of the lines before the first edit, without its "@@ ".
func (m *mutant) parseOption(line string) error {
	name, rest, _ := strings.Cut(line, " ")
	switch args := strings.Fields(rest); {
	case line == "rare":
		m.rare = true
	case name == "needs":
		m.needs = args
	case name == "plan":
		m.plan = rest
		_, err := parsePlanChanges(rest)
		return err
	case name == "test" && len(args) == 2:
		m.testPackage, m.test = args[0], args[1]
	default:
		return fmt.Errorf("got %q, want rare, needs NAMES, plan FLAGS, or test PACKAGE NAME", line)
	}
	return nil
}

// repository returns the root of the Go module that contains the working directory.
func repository() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", errors.Join(err, errors.New("find the source: run it inside the repository"))
}
