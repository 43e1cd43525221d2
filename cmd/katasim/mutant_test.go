package main

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// TestMutantsCompile plants every mutant and checks the types of the packages that it changes: milliseconds, where a build takes seconds.
func TestMutantsCompile(t *testing.T) {
	root, all, err := readMutants(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	packages, exports := listPackages(t, root)
	fset := token.NewFileSet()
	built := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for i := range all {
		t.Run(all[i].name, func(t *testing.T) {
			replace := plantedFiles(t, &all[i], root)
			changed := changedPackages{Importer: built, checked: make(map[string]*types.Package)}
			for _, p := range packages {
				if len(replace) == 0 {
					break
				}
				// What lies between two packages that are changed must know the first one as it is now.
				planted := len(replace)
				if files := p.parse(t, fset, replace, changed.among(p.Imports)); files != nil {
					config := types.Config{Importer: changed, IgnoreFuncBodies: len(replace) == planted, Error: func(err error) { t.Error(err) }}
					changed.checked[p.ImportPath], _ = config.Check(p.ImportPath, fset, files, nil) // each error has been reported
				}
			}
			if len(replace) > 0 {
				t.Errorf("not part of katasim: %v", replace)
			}
		})
	}
}

// plantedFiles plants a mutant and returns the changed file for each that it replaces.
func plantedFiles(t *testing.T, m *mutant, root string) map[string]string {
	t.Helper()
	path, err := m.plant(root, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var overlay struct{ Replace map[string]string }
	if err := json.Unmarshal(text, &overlay); err != nil {
		t.Fatal(err)
	}
	return overlay.Replace
}

// changedPackages imports what a mutant has changed so far, and everything else as it was built.
type changedPackages struct {
	types.Importer

	checked map[string]*types.Package
}

func (c changedPackages) Import(path string) (*types.Package, error) {
	if p := c.checked[path]; p != nil {
		return p, nil
	}
	return c.Importer.Import(path)
}

// among reports whether one of the packages has been checked anew.
func (c changedPackages) among(paths []string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return c.checked[path] != nil })
}

type listedPackage struct {
	Dir, ImportPath, Export string
	GoFiles, Imports        []string
}

// listPackages returns katasim and all that it imports, each after what it imports itself, and where their built forms are.
func listPackages(t *testing.T, root string) (packages []listedPackage, exports map[string]string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-export", "-deps", "-json=Dir,ImportPath,Export,GoFiles,Imports", "./cmd/katasim")
	cmd.Dir = root
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("list packages: %v", err)
	}
	exports = make(map[string]string)
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var p listedPackage
		if err := dec.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
		exports[p.ImportPath] = p.Export
	}
	return packages, exports
}

// parse returns the files of a package of which some are replaced, and takes those out of replace; nil when none is, unless always.
func (p *listedPackage) parse(t *testing.T, fset *token.FileSet, replace map[string]string, always bool) []*ast.File {
	t.Helper()
	replaced := func(name string) bool { return replace[filepath.Join(p.Dir, name)] != "" }
	if !always && !slices.ContainsFunc(p.GoFiles, replaced) {
		return nil
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		path := filepath.Join(p.Dir, name)
		if planted, ok := replace[path]; ok {
			delete(replace, path)
			path = planted
		}
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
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
