package tidy

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"strings"
)

// sleepReason matches the comments that permit a sleep.
var sleepReason = regexp.MustCompile(`// (virtual time|real time: \S)`)

// Sleeps finds calls of time.Sleep in test code, including nested modules, that may depend on the machine's speed. A
// sleep is allowed in a function that uses testing/synctest, or with one of two comments on its line: "virtual time" in
// a helper of such a function, and "real time: REASON" where elapsed time is the test's input.
func Sleeps(t *Tree) []string {
	var found []string
	for _, name := range sortedKeys(t.Files) {
		source := t.Files[name]
		testCode := strings.HasSuffix(name, "_test.go") || below(name, "test") && path.Ext(name) == ".go"
		if !testCode || !bytes.Contains(source, []byte("Sleep")) {
			continue
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
		if err != nil {
			continue // the compiler reports it
		}
		lines := bytes.Split(source, []byte("\n"))
		for _, declaration := range file.Decls {
			for _, sleep := range realSleeps(declaration) {
				if line := fset.Position(sleep).Line; !sleepReason.Match(lines[line-1]) {
					found = append(found, fmt.Sprintf("%s:%d: sleeps in real time: wait for a condition, "+
						`use testing/synctest, or add "// real time: REASON"`, name, line))
				}
			}
		}
	}
	return found
}

// realSleeps returns the positions of time.Sleep in a declaration, unless it uses testing/synctest.
func realSleeps(declaration ast.Decl) []token.Pos {
	var sleeps []token.Pos
	for node := range ast.Preorder(declaration) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		switch pkg, ok := selector.X.(*ast.Ident); {
		case ok && pkg.Name == "synctest":
			return nil
		case ok && pkg.Name == "time" && selector.Sel.Name == "Sleep":
			sleeps = append(sleeps, selector.Pos())
		}
	}
	return sleeps
}
