package main

import (
	"strings"
	"testing"
)

func TestWithMutants(t *testing.T) {
	const source = "package p\nconst limit = 5\nfunc f() (n int) { return 1 + 2 }\nfunc g() { f() }\n"
	for _, test := range []struct {
		name  string
		edits []edit
		want  string // in the result or the error
	}{
		{
			"two edits of one function",
			[]edit{{"p.go", "2", "4"}, {"p.go", "int) { return 1", "int) { return 3"}},
			`{if activeMutant == "m" { return func() (n int) { return 3 + 4 }() }; return 1 + 2 }`,
		},
		{"no results", []edit{{"p.go", "{ f()", "{ g()"}}, `{ func() { g() }(); return }; f() }`},
		{"added declaration", []edit{{"p.go", "func g", "var v int\nfunc g"}}, "}\nvar v int\nfunc g() { f() }"},
		{"another file", []edit{{"q.go", "1", "3"}}, source},
		{"changed constant", []edit{{"p.go", "5", "50"}}, "not in a function body"},
		{"stale text", []edit{{"p.go", "7", "8"}}, "occurs 0 times"},
		{"ambiguous text", []edit{{"p.go", "f()", "g()"}}, "occurs 2 times"},
		{"overlap", []edit{{"p.go", "1 +", "3 -"}, {"p.go", "+ 2", "* 4"}}, "overlap"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f, err := parseSource("p.go", source)
			if err != nil {
				t.Fatal(err)
			}
			got, err := f.withMutants([]mutant{{name: "m", edits: test.edits}})
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("got %q, want it to contain %q", got, test.want)
			}
		})
	}
}
