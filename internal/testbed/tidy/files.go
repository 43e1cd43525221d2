package tidy

import (
	"bytes"
	"fmt"
	"go/ast"
	"regexp"
	"strings"
)

const (
	// maxFileBytes keeps recordings, binaries and data sets out of the repository.
	maxFileBytes = 512 << 10

	// maxSampleBytes is the limit for the files that a release has written, which later code cannot generate.
	maxSampleBytes = 3 << 20

	// maxFileLines is a length at which a file certainly has a second topic. 100 to 400 lines read well.
	maxFileLines = 800

	// maxFunctionLines is the height of a large screen.
	maxFunctionLines = 80

	// maxColumns is what fits beside a second window. Tabs end at multiples of tabColumns.
	maxColumns = 120
	tabColumns = 4
)

// Sizes finds files that are too large to be source.
func Sizes(t *Tree) []string {
	var found []string
	for _, name := range sortedKeys(t.Files) {
		limit := maxFileBytes
		if strings.HasPrefix(name, "test/operation/testdata/") && strings.HasSuffix(name, ".tar.zst") {
			limit = maxSampleBytes
		}
		if size := len(t.Files[name]); size > limit {
			found = append(found, fmt.Sprintf("%s: %d KiB, want at most %d: generate it, or fetch it in the test", name,
				size>>10, limit>>10))
		}
	}
	return found
}

// Widths finds lines of product code that are wider than [maxColumns].
func Widths(t *Tree) []string {
	var found []string
	for _, dir := range sortedKeys(t.Packages) {
		if !below(dir, "internal") && !below(dir, "client") && !below(dir, "cmd") {
			continue
		}
		for _, file := range t.Packages[dir].Product() {
			for i, line := range strings.Split(string(t.Files[file.Path]), "\n") {
				if width := columns(line); width > maxColumns && !ast.IsGenerated(file.AST) {
					found = append(found, fmt.Sprintf("%s:%d: %d columns, want at most %d",
						file.Path, i+1, width, maxColumns))
				}
			}
		}
	}
	return found
}

// columns returns the width of a line.
func columns(line string) int {
	width := 0
	for _, c := range line {
		width++
		if c == '\t' {
			width = (width + tabColumns - 1) / tabColumns * tabColumns
		}
	}
	return width
}

// Lengths finds product files and functions that are too long, except in generated files.
func Lengths(t *Tree) []string {
	var found []string
	for _, dir := range sortedKeys(t.Packages) {
		for _, file := range t.Packages[dir].Product() {
			if ast.IsGenerated(file.AST) {
				continue
			}
			if lines := bytes.Count(t.Files[file.Path], []byte("\n")); lines > maxFileLines {
				found = append(found, fmt.Sprintf("%s: %d lines, want at most %d: move the second idea out",
					file.Path, lines,
					maxFileLines))
			}
			for _, declaration := range file.AST.Decls {
				function, ok := declaration.(*ast.FuncDecl)
				if !ok {
					continue
				}
				first := t.line(function.Pos())
				if lines := t.line(function.End()) - first + 1; lines > maxFunctionLines {
					found = append(found,
						fmt.Sprintf("%s:%d: %s has %d lines, want at most %d: move straight-line work into helpers",
							file.Path, first, function.Name.Name, lines, maxFunctionLines))
				}
			}
		}
	}
	return found
}

// hosts are package registries. Their names are split, so that this file is no finding.
var hosts = []string{
	"proxy." + "golang.org", "sum." + "golang.org", "registry." + "npmjs.org", "registry." + "yarnpkg.com",
	"deb." + "debian.org", "security." + "debian.org", "ftp." + "debian.org",
}

// machinePath matches paths that exist only on one developer's machine.
var machinePath = regexp.MustCompile(`(?m)(?:^|[\s"'` + "`" + `(=:,\[<])` +
	`/(?:` + "wo" + `rk|` + "ro" + `ot|` + "ho" + `me)/[A-Za-z0-9_.]`)

// Words finds machine paths and hosts of package registries in text files. extra are hosts that are known only at run
// time.
func Words(t *Tree, extra ...string) []string {
	var found []string
	for _, name := range sortedKeys(t.Files) {
		data := t.Files[name]
		if bytes.IndexByte(data, 0) >= 0 {
			continue
		}
		for i, line := range strings.Split(string(data), "\n") {
			if machinePath.MatchString(line) {
				found = append(found, fmt.Sprintf("%s:%d: names a path of one machine", name, i+1))
			}
			for _, host := range append(extra, hosts...) {
				if host != "" && strings.Contains(line, host) {
					found = append(found, fmt.Sprintf("%s:%d: names a package registry's host", name, i+1))
				}
			}
		}
	}
	return found
}
