package tidy_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/tidy"
)

// code returns a package clause, imports and a body. An import beginning with "internal/" is of this module.
func code(name string, imports []string, body string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "package %s\n", name)
	for _, path := range imports {
		if strings.HasPrefix(path, "internal/") {
			path = tidy.Module + "/" + path
		}
		fmt.Fprintf(&text, "import %q\n", path)
	}
	return text.String() + body
}

// imports returns a file that only imports.
func imports(name string, paths ...string) string { return code(name, paths, "") }

type files map[string]string

func (f files) tree() *tidy.Tree {
	data := map[string][]byte{}
	for name, text := range f {
		data[name] = []byte(text)
	}
	return tidy.NewTree(data)
}

const concurrency = "\n//\n// # Concurrency\n//\n// None.\n"

// TestBrokenTrees shows every check a tree that breaks its rule, and one close by that does not.
func TestBrokenTrees(t *testing.T) {
	words := func(tree *tidy.Tree) []string { return tidy.Words(tree, "mirror.example") }
	tests := []struct {
		name  string
		check func(*tidy.Tree) []string
		files files
		want  string // a pattern of the only finding, or "" for none
	}{
		{"syntax", tidy.Parsed, files{"internal/store/kv/a.go": "package"}, `does not parse: internal/store/kv/a.go`},
		{"test data is not source", tidy.Parsed, files{"internal/store/kv/testdata/a.go": "package"}, ""},

		{"sleep: in a test", tidy.Sleeps, files{"a_test.go": "package a\nfunc f() { time.Sleep(1) }"}, `a_test.go:2: sleeps in real time`},
		{"sleep: nested module", tidy.Sleeps, files{"test/a/go.mod": "module a", "test/a/a.go": "package a\nfunc f() { time.Sleep(1) }"}, `a.go:2: sleeps`},
		{"sleep: empty reason", tidy.Sleeps, files{"a_test.go": "package a\nfunc f() { time.Sleep(1) } // real time: "}, `a_test.go:2: sleeps`},
		{"sleep: with a reason", tidy.Sleeps, files{"a_test.go": "package a\nfunc f() { time.Sleep(1) } // real time: paces the load"}, ""},
		{"sleep: virtual", tidy.Sleeps, files{"a_test.go": "package a\nfunc f() { time.Sleep(1); synctest.Wait() }"}, ""},
		{"sleep: product", tidy.Sleeps, files{"a.go": "package a\nfunc f() { time.Sleep(1) }"}, ""},

		{"imports: down", tidy.Imports, files{"internal/store/kv/a.go": imports("kv", "internal/base/slot")}, ""},
		{"imports: beside", tidy.Imports, files{"internal/store/kv/a.go": imports("kv", "internal/store/engine")}, ""},
		{"imports: up", tidy.Imports, files{"internal/store/kv/a.go": imports("kv", "internal/raft/core")}, `a.go:2: imports internal/raft/core: imports go down, and internal/store is below internal/raft`},
		{"imports: node and server", tidy.Imports, files{"internal/node/a.go": imports("node", "internal/api/server")}, `internal/node is below internal/api`},
		{"imports: outside the layers", tidy.Imports, files{"internal/new/a.go": "package new"}, `internal/new: lies in no folder of Layers`},
		{"imports: test", tidy.Imports, files{"internal/store/kv/a_test.go": imports("kv", "internal/testbed/sim")}, ""},
		{"imports: nested module", tidy.Imports, files{"tools/go.mod": "module x", "tools/a/a.go": "package a"}, ""},
		{"only from: another", tidy.Imports, files{"cmd/katakv/a.go": imports("main", "internal/testbed/sim")}, `only cmd/katasim and tests may`},
		{"only from: that one", tidy.Imports, files{"cmd/katasim/a.go": imports("main", "internal/testbed/sim", "internal/ops/controller")}, ""},
		{"test help: product", tidy.Imports, files{"cmd/katakv/a.go": imports("main", "internal/testbed/require")}, `for tests only`},
		{"test help: test", tidy.Imports, files{"cmd/katakv/a_test.go": imports("main", "internal/testbed/require")}, ""},

		{"owner: right", tidy.Owned, files{"internal/store/engine/pebble/a.go": imports("pebble", "github.com/cockroachdb/pebble/v2", "os")}, ""},
		{"owner: wrong", tidy.Owned, files{"internal/node/a.go": imports("node", "github.com/cockroachdb/pebble/v2")}, `belongs to internal/store/engine/pebble`},
		{"owner: vfs", tidy.Owned, files{"internal/store/raftlog/a.go": imports("raftlog", "github.com/cockroachdb/pebble/v2/vfs")}, ""},
		{"owner: more than vfs", tidy.Owned, files{"internal/store/raftlog/a.go": imports("raftlog", "github.com/cockroachdb/pebble/v2/sstable")}, `belongs to`},
		{"owner: raft types", tidy.Owned, files{"internal/raft/wire/a.go": imports("wire", "go.etcd.io/raft/v3/raftpb")}, ""},
		{"owner: raft", tidy.Owned, files{"internal/raft/wire/a.go": imports("wire", "go.etcd.io/raft/v3")}, `belongs to internal/raft/replica`},
		{"owner: none yet", tidy.Owned, files{"internal/store/kv/a.go": imports("kv", "example.com/x")}, `has no owner: a dependency is a decision`},
		{"owner: cgo", tidy.Owned, files{"internal/store/kv/a.go": imports("kv", "C")}, `used nowhere`},
		{"owner: std", tidy.Owned, files{"internal/node/a.go": imports("node", "os/exec")}, `os/exec belongs to`},
		{"owner: text only", tidy.Owned, files{"internal/store/kv/a.go": imports("kv", "net/netip", "fmt")}, ""},
		{"owner: test", tidy.Owned, files{"internal/store/kv/a_test.go": imports("kv", "example.com/x", "os")}, ""},

		{"reach: direct", tidy.PureReach, files{"internal/store/kv/a.go": imports("kv", "os")}, `internal/store/kv is pure but reaches os: internal/store/kv > os`},
		{"reach: below", tidy.PureReach, files{
			"internal/store/kv/a.go":  imports("kv", "internal/base/resp"),
			"internal/base/resp/a.go": imports("resp", "net"),
		}, `reaches net: internal/store/kv > internal/base/resp > net`},
		{"reach: clock", tidy.PureReach, files{"internal/store/kv/a.go": imports("kv", "internal/base/clock")}, `reaches .*internal/base/clock`},
		{"reach: vfs by itself", tidy.PureReach, files{"internal/raft/core/a.go": imports("core", "github.com/cockroachdb/pebble/v2/vfs")}, `reaches .*vfs`},
		{"reach: vfs through the log", tidy.PureReach, files{
			"internal/raft/core/a.go":     imports("core", "internal/store/raftlog"),
			"internal/store/raftlog/a.go": imports("raftlog", "github.com/cockroachdb/pebble/v2/vfs"),
		}, ""},

		{"feature: at the minimum", tidy.Features, files{
			"featurelevel.go":                   "package katakv\nconst MinFeatureLevel FeatureLevel = 2",
			"internal/base/feature/features.go": "package feature\nconst Old katakv.FeatureLevel = 2\nconst New katakv.FeatureLevel = 3",
		}, `Old has level 2`},

		{"pure: channel", tidy.PureCode, files{"internal/raft/core/a.go": "package core\ntype q chan int"}, `a.go:2: pure packages have no channels`},
		{"pure: receive", tidy.PureCode, files{"internal/raft/core/a.go": "package core\nvar x = <-y"}, `do not wait`},
		{"pure: select", tidy.PureCode, files{"internal/raft/core/a.go": "package core\nfunc f() { select {} }"}, `do not wait`},
		{"pure: lock", tidy.PureCode, files{"internal/raft/core/a.go": imports("core", "sync")}, `do not import sync`},
		{"pure: lock by exception", tidy.PureCode, files{"internal/store/engine/a.go": imports("engine", "sync")}, ""},
		{"pure: more than the exception", tidy.PureCode, files{"internal/store/engine/a.go": imports("engine", "sync/atomic")}, `do not import sync/atomic`},
		{"pure: clock", tidy.PureCode, files{"internal/raft/core/a.go": code("core", []string{"time"}, "var x = time.Now()")}, `no clock: time.Now`},
		{"pure: clock by another name", tidy.PureCode, files{"internal/raft/core/a.go": "package core\nimport t \"time\"\nvar f = t.After"}, `no clock: time.After`},
		{"pure: duration", tidy.PureCode, files{"internal/raft/core/a.go": code("core", []string{"time"}, "const x = time.Second")}, ""},
		{"pure: randomness", tidy.PureCode, files{"internal/raft/core/a.go": code("core", []string{"math/rand/v2"}, "var x = rand.IntN(3)")}, `no global randomness`},
		{"pure: seeded", tidy.PureCode, files{"internal/raft/core/a.go": code("core", []string{"math/rand/v2"}, "var x = rand.New(rand.NewPCG(1, 2))")}, ""},
		{"pure: dot import", tidy.PureCode, files{"internal/raft/core/a.go": "package core\nimport . \"time\""}, `dot imports`},
		{"pure: others may", tidy.PureCode, files{"internal/node/a.go": code("node", []string{"sync", "time"}, "var x = time.Now()")}, ""},

		{"go: pure", tidy.Goroutines, files{"internal/raft/core/a.go": "package core\nfunc f() { go f() }"}, `a.go:2: starts a goroutine`},
		{"go: not pure", tidy.Goroutines, files{"internal/store/raftlog/a.go": "package raftlog\nfunc f() { go f() }"}, `starts a goroutine`},
		{"go: group", tidy.Goroutines, files{"internal/store/raftlog/a.go": "package raftlog\nfunc f() { g.Go(f) }"}, `through a group`},
		{"go: allowed", tidy.Goroutines, files{"internal/node/a.go": "package node\nfunc f() { go f() }"}, ""},

		{"doc: right", tidy.PackageDocs, files{"internal/store/kv/doc.go": "// Package kv." + concurrency + "package kv", "internal/store/kv/a.go": "package kv"}, ""},
		{"doc: none", tidy.PackageDocs, files{"internal/store/kv/a.go": "package kv"}, `internal/store/kv: the package has no doc.go`},
		{"doc: two", tidy.PackageDocs, files{"internal/store/kv/doc.go": "// A.\npackage kv", "internal/store/kv/a.go": "// B.\npackage kv"}, `2 package comments`},
		{"doc: elsewhere", tidy.PackageDocs, files{"internal/store/kv/a.go": "// A.\npackage kv"}, `belongs in doc.go`},
		{"doc: no section", tidy.PackageDocs, files{"internal/store/kv/doc.go": "// A.\npackage kv", "internal/store/kv/a.go": "package kv"}, `Concurrency`},
		{"doc: command", tidy.PackageDocs, files{"cmd/katakv/main.go": "// A.\npackage main"}, ""},

		{"link: right", tidy.Links, files{"docs/a.md": "[b](b.md#two-words) [up](../go.mod) [self](#x) [dir](.)\n# X", "docs/b.md": "## Two words", "go.mod": ""}, ""},
		{"link: no file", tidy.Links, files{"docs/a.md": "\n[b](b.md)"}, `docs/a.md:2: link to b.md, which does not exist`},
		{"link: no heading", tidy.Links, files{"a.md": "[b](b.md#c)", "b.md": "# B"}, `no such heading`},
		{"link: heading in code", tidy.Links, files{"a.md": "[b](#c)\n```\n# C\n```\n"}, `no such heading`},
		{"link: outside", tidy.Links, files{"a.md": "[b](../b.md)"}, `does not exist`},
		{"link: functions", tidy.Links, files{
			"a.md":   "[`F`](x/f.go) [`x.F`](x/f.go) [`T.M`](x/f.go) [`x`](x/doc.go)",
			"x/f.go": "package x\nfunc F() {}\nfunc (t *T) M() {}\n", "x/doc.go": "package x",
		}, ""},
		{"link: no such function", tidy.Links, files{"a.md": "[`T.F`](x/f.go)", "x/f.go": "package x\nfunc F() {}\n"}, `x/f.go declares no T.F`},
		{"link: not ours", tidy.Links, files{"a.md": "[b](https://example.com/b.md) `[c](c.md)`\n```\n[d](d.md)\n```\n"}, ""},

		{"map: all", tidy.Mapped, files{"internal/store/kv/a.go": "package kv", "internal/store/kv/x/a.go": "package x", "docs/ARCHITECTURE.md": "## The map of packages\n`kv`"}, ""},
		{"map: one missing", tidy.Mapped, files{"internal/store/kv/a.go": "package kv", "docs/ARCHITECTURE.md": "`kv`\n## The map of packages\n\n## More\n`kv`"}, `lacks internal/store/kv`},

		{"size: large", tidy.Sizes, files{"a.bin": strings.Repeat("x", 512<<10+1)}, `a.bin: 512 KiB`},
		{"size: just", tidy.Sizes, files{"a.bin": strings.Repeat("x", 512<<10)}, ""},

		{"length: file", tidy.Lengths, files{"internal/store/kv/a.go": "package kv" + strings.Repeat("\n", 801)}, `801 lines`},
		{"length: test file", tidy.Lengths, files{"internal/store/kv/a_test.go": "package kv" + strings.Repeat("\n", 801)}, ""},
		{"length: function", tidy.Lengths, files{"internal/store/kv/a.go": "package kv\nfunc f() {" + strings.Repeat("\n", 80) + "}"}, `a.go:2: f has 81 lines`},
		{"length: just", tidy.Lengths, files{"internal/store/kv/a.go": "package kv\nfunc f() {" + strings.Repeat("\n", 79) + "}"}, ""},
		{"width: just", tidy.Widths, files{"client/a.go": "package client\n\t// " + strings.Repeat("─", 113)}, ""},
		{"width: too wide", tidy.Widths, files{"client/a.go": "package client\n\t// " + strings.Repeat("x", 114)}, `a.go:2: 121 columns`},
		{"length: generated", tidy.Lengths, files{"internal/store/kv/a.go": "// Code generated by x. DO NOT EDIT.\n\npackage kv" + strings.Repeat("\n", 801)}, ""},

		{"word: path", words, files{"a.sh": "\ncd /" + "work/x"}, `a.sh:2: names a path of one machine`},
		{"word: home", words, files{"a.sh": "X=\"/" + "root/go\""}, `path of one machine`},
		{"word: a word in a path", words, files{"a.sh": "cd test/" + "work/x; curl https://example.com/" + "root/x"}, ""},
		{"word: host", words, files{"a.json": "https://registry." + "npmjs.org/x"}, `registry's host`},
		{"word: this machine's host", words, files{"a.json": "https://mirror.example/x"}, `registry's host`},
		{"word: binary", words, files{"a.bin": "\x00 /" + "work/x"}, ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { wantFinding(t, test.check(test.files.tree()), test.want) })
	}
}

// wantFinding fails the test unless the findings are one that matches the pattern, or none where it is empty.
func wantFinding(t *testing.T, got []string, pattern string) {
	t.Helper()
	if pattern == "" {
		if len(got) > 0 {
			t.Fatalf("got %q, want no finding", got)
		}
		return
	}
	if len(got) != 1 || !regexp.MustCompile(pattern).MatchString(got[0]) {
		t.Fatalf("got %q, want one finding that matches %q", got, pattern)
	}
}

// TestThirdPartyReach follows the imports of modules that are not ours.
func TestThirdPartyReach(t *testing.T) {
	tests := []struct {
		name    string
		imports map[string][]string
		want    string
	}{
		{"os in a dependency", map[string][]string{"go.etcd.io/raft/v3": {"os", "fmt"}}, ""},
		{
			"net in a dependency",
			map[string][]string{"go.etcd.io/raft/v3": {"example.com/x"}, "example.com/x": {"net/http"}},
			`internal/raft/replica > go.etcd.io/raft/v3 > example.com/x > net/http`,
		},
		{"pebble in a dependency", map[string][]string{"go.etcd.io/raft/v3": {"github.com/cockroachdb/pebble"}}, `reaches github.com/cockroachdb/pebble`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			tree := files{"internal/raft/replica/a.go": imports("replica", "go.etcd.io/raft/v3")}.tree()
			tree.Imports = test.imports
			wantFinding(t, tidy.PureReach(tree), test.want)
		})
	}
}
