package tidy

import (
	"fmt"
	"slices"
	"strings"
)

// Parsed finds Go files that do not parse.
func Parsed(t *Tree) []string { return t.problems }

// Imports finds packages outside the layers, and imports from higher layers or against a package's rule.
func Imports(t *Tree) []string {
	var found []string
	for _, dir := range sortedKeys(t.Packages) {
		if layer(dir) < 0 {
			found = append(found, dir+": lies in no folder of Layers in "+tablePath)
			continue
		}
		for _, file := range t.Packages[dir].Product() {
			for _, imported := range file.Imports {
				target, local := localDir(imported.Path)
				if !local {
					continue
				}
				if problem := mayImport(dir, target); problem != "" {
					found = append(found, fmt.Sprintf("%s:%d: %s", file.Path, imported.Line, problem))
				}
			}
		}
	}
	return found
}

// layer returns the index of a package's folder in Layers, or -1.
func layer(dir string) int {
	return slices.IndexFunc(Layers, func(folder string) bool {
		return dir == folder || folder != "." && below(dir, folder)
	})
}

// mayImport returns why the package in dir may not import the one in target, or "".
func mayImport(dir, target string) string {
	to := Packages[target]
	switch {
	case slices.Contains(to.OnlyFrom, dir):
		return ""
	case to.TestHelp && !Packages[dir].TestHelp:
		return fmt.Sprintf("imports %s, which is for tests only", target)
	case len(to.OnlyFrom) > 0:
		return fmt.Sprintf("imports %s, which only %s and tests may", target, strings.Join(to.OnlyFrom, ", "))
	case layer(target) > layer(dir):
		return fmt.Sprintf("imports %s: imports go down, and %s is below %s",
			target, Layers[layer(dir)], Layers[layer(target)])
	}
	return ""
}

// Owned finds imports of dependencies by packages that do not own them.
func Owned(t *Tree) []string {
	var found []string
	for _, dir := range sortedKeys(t.Packages) {
		for _, file := range t.Packages[dir].Product() {
			for _, imported := range file.Imports {
				if problem := mayDepend(dir, imported.Path); problem != "" {
					found = append(found, fmt.Sprintf("%s:%d: %s", file.Path, imported.Line, problem))
				}
			}
		}
	}
	return found
}

// mayDepend returns why the package in dir may not import importPath, or "".
func mayDepend(dir, importPath string) string {
	if _, local := localDir(importPath); local || free[importPath] {
		return ""
	}
	owner := ownerOf(importPath)
	switch {
	case owner == nil && isThirdParty(importPath):
		return importPath + " has no owner: a dependency is a decision; add it to Owners of " + tablePath + " and " +
			"a page to docs/decisions/"
	case owner == nil || slices.Contains(owner.Packages, dir) || Packages[dir].TestHelp && !isThirdParty(importPath):
		return ""
	case len(owner.Packages) == 0:
		return importPath + " is used nowhere"
	}
	return fmt.Sprintf("%s belongs to %s (%s)", importPath, strings.Join(owner.Packages, ", "), tablePath)
}

// ownerOf returns the owner with the longest path, or nil.
func ownerOf(importPath string) *Owner {
	var best *Owner
	for i := range Owners {
		if below(importPath, Owners[i].Path) && (best == nil || len(Owners[i].Path) > len(best.Path)) {
			best = &Owners[i]
		}
	}
	return best
}

// logPackage is where the search from a pure package ends. core and replica use the log's types, and its import of
// Pebble's vfs is the one exception.
const logPackage = "internal/store/raftlog"

// PureReach finds pure packages that import the network, the operating system, the clock or Pebble, directly or through
// others. It does not follow the standard library's own imports (fmt imports os). Third-party packages may import os,
// as raft's default logger does, but neither the network nor Pebble.
func PureReach(t *Tree) []string {
	var found []string
	for _, dir := range sortedKeys(t.Packages) {
		if Packages[dir].Pure {
			found = append(found, t.reach(dir)...)
		}
	}
	return found
}

// reach searches the imports of one pure package, breadth first, so that it reports the shortest chain.
func (t *Tree) reach(start string) []string {
	var found []string
	type step struct{ path, chain string }
	root := Module
	if start != "." {
		root += "/" + start
	}
	queue := []step{{root, start}}
	seen := map[string]bool{root: true}
	for len(queue) > 0 {
		current := queue[0]
		queue = queue[1:]
		for _, next := range t.importsOf(current.path) {
			chain := current.chain + " > " + strings.TrimPrefix(next, Module+"/")
			if impure(current.path, next) {
				found = append(found, fmt.Sprintf("%s is pure but reaches %s: %s", start, next, chain))
				continue
			}
			if _, local := localDir(next); !seen[next] && (local || isThirdParty(next)) {
				seen[next] = true
				if next == Module+"/"+logPackage {
					continue
				}
				queue = append(queue, step{next, chain})
			}
		}
	}
	return found
}

// importsOf returns the direct imports of a package without its tests, sorted.
func (t *Tree) importsOf(importPath string) []string {
	dir, local := localDir(importPath)
	if !local {
		return t.Imports[importPath]
	}
	pkg := t.Packages[dir]
	if pkg == nil {
		return nil
	}
	seen := map[string]bool{}
	for _, file := range pkg.Product() {
		if file.Path == dir+"/"+Packages[dir].Driver {
			continue
		}
		for _, imported := range file.Imports {
			seen[imported.Path] = true
		}
	}
	return sortedKeys(seen)
}

// impure reports whether a pure package must not reach an import.
func impure(from, importPath string) bool {
	if free[importPath] {
		return false
	}
	if below(importPath, "net") || below(importPath, pebblePath) || importPath == Module+"/internal/base/clock" {
		return true
	}
	if isThirdParty(from) {
		return false
	}
	return below(importPath, "os") || below(importPath, "syscall") || below(importPath, "golang.org/x/sys")
}
