package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mutantVariable is the environment variable that names the active mutant of a program built with [writeOverlay].
const mutantVariable = "KATASIM_MUTANT"

// selectorSource is added to each package that a mutant changes.
const selectorSource = "package %s\n\nimport \"os\"\n\nvar activeMutant = os.Getenv(%q)\n"

// writeOverlay writes source files that contain all mutants to dir, and returns the file for go build -overlay. One
// build then serves all mutants (mutant schemata), because each changed function begins with its mutated versions:
//
//	if activeMutant == "name" { return func() results { mutated body }() }
//
// The function literal gives the mutated body its own labels and named results.
func writeOverlay(root, dir string, all []mutant) (string, error) {
	sources := make(map[string]string)
	for i := range all {
		for _, e := range all[i].edits {
			path := filepath.Join(root, e.file)
			if sources[path] != "" {
				continue
			}
			text, err := os.ReadFile(path)
			if err != nil {
				return "", fmt.Errorf("mutant %s: %w", all[i].name, err)
			}
			f, err := parseSource(e.file, string(text))
			if err != nil {
				return "", err
			}
			if sources[path], err = f.withMutants(all); err != nil {
				return "", err
			}
			selector := filepath.Join(filepath.Dir(path), "active_mutant.go")
			sources[selector] = fmt.Sprintf(selectorSource, f.syntax.Name.Name, mutantVariable)
		}
	}
	replace := make(map[string]string)
	for path, text := range sources {
		replace[path] = filepath.Join(dir, fmt.Sprintf("%d-%s", len(replace), filepath.Base(path)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, overlay, 0o600)
}

// sourceFile is a Go file without mutants.
type sourceFile struct {
	name, text string
	syntax     *ast.File
}

func parseSource(name, text string) (*sourceFile, error) {
	syntax, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	return &sourceFile{name: name, text: text, syntax: syntax}, err
}

// splice replaces the bytes [from, to) of a file with text.
type splice struct {
	from, to int
	text     string
}

// withMutants returns the text of the file with all mutants that change it.
func (f *sourceFile) withMutants(all []mutant) (string, error) {
	var insertions []splice
	for i := range all {
		own, err := f.insertions(&all[i])
		if err != nil {
			return "", fmt.Errorf("mutant %s: %s: %w", all[i].name, f.name, err)
		}
		insertions = append(insertions, own...)
	}
	return f.spliced(f.syntax.FileStart, f.syntax.FileEnd, insertions)
}

// insertions returns the text that a mutant adds to the file.
func (f *sourceFile) insertions(m *mutant) ([]splice, error) {
	var insertions []splice
	changed := make(map[*ast.FuncDecl][]splice)
	for _, e := range m.edits {
		if e.file != f.name {
			continue
		}
		s, err := f.locate(e)
		if err != nil {
			return nil, err
		}
		switch fn := f.functionAround(s); {
		case fn != nil:
			changed[fn] = append(changed[fn], s)
		case s.from == s.to && strings.Contains(s.text, "\n"):
			insertions = append(insertions, s)
		default:
			return nil, fmt.Errorf("%q is not in a function body: elsewhere, an edit may only add lines", e.was)
		}
	}
	for fn, splices := range changed {
		body, err := f.spliced(fn.Body.Pos(), fn.Body.End(), splices)
		if err != nil {
			return nil, err
		}
		call := fmt.Sprintf("func() %s(); return", body)
		if r := fn.Type.Results; r != nil {
			call = fmt.Sprintf("return func() %s %s()", f.text[f.offset(r.Pos()):f.offset(r.End())], body)
		}
		at := f.offset(fn.Body.Lbrace) + 1
		insertions = append(insertions, splice{at, at, fmt.Sprintf("if activeMutant == %q { %s };", m.name, call)})
	}
	return insertions, nil
}

// locate returns the smallest splice that makes an edit.
func (f *sourceFile) locate(e edit) (splice, error) {
	if n := strings.Count(f.text, e.was); n != 1 {
		return splice{}, fmt.Errorf("%q occurs %d times: the code has changed, update the mutant", e.was, n)
	}
	at := strings.Index(f.text, e.was)
	s := splice{at, at + len(e.was), e.is}
	for s.from < s.to && strings.HasSuffix(s.text, f.text[s.to-1:s.to]) {
		s.to, s.text = s.to-1, s.text[:len(s.text)-1]
	}
	for s.from < s.to && strings.HasPrefix(s.text, f.text[s.from:s.from+1]) {
		s.from, s.text = s.from+1, s.text[1:]
	}
	return s, nil
}

// functionAround returns the function whose body contains s, or nil.
func (f *sourceFile) functionAround(s splice) *ast.FuncDecl {
	for _, d := range f.syntax.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if ok && fn.Body != nil && f.offset(fn.Body.Lbrace) < s.from && s.to <= f.offset(fn.Body.Rbrace) {
			return fn
		}
	}
	return nil
}

// spliced returns the text between two positions with the splices applied.
func (f *sourceFile) spliced(from, to token.Pos, splices []splice) (string, error) {
	slices.SortStableFunc(splices, func(a, b splice) int { return a.from - b.from })
	var b strings.Builder
	at := f.offset(from)
	for _, s := range splices {
		if s.from < at {
			return "", fmt.Errorf("two edits overlap in %q", f.text[s.from:at])
		}
		b.WriteString(f.text[at:s.from] + s.text)
		at = s.to
	}
	return b.String() + f.text[at:f.offset(to)], nil
}

func (f *sourceFile) offset(p token.Pos) int { return int(p - f.syntax.FileStart) }
