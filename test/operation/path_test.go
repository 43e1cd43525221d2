package operation

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// architecture describes the path of a write and of a read, as tables of functions.
const architecture = "../../docs/ARCHITECTURE.md"

// pathStep is a function that a request passes.
type pathStep struct {
	node     string // "node 2" is asked, "node 1" leads
	function string // such as "conn.collect"
	file     string
}

var (
	pathRow  = regexp.MustCompile(`(?m)^\|([^|\n]*)\|([^|\n]*)\|`)
	pathLink = regexp.MustCompile("\\[`([\\w.]+)`\\]\\(([^)#]+\\.go)\\)")
)

// readPath returns the functions in the first table of a section.
func readPath(t *testing.T, page, section string) []pathStep {
	t.Helper()
	_, text, found := strings.Cut(page, "\n## "+section+"\n")
	_, text, isTable := strings.Cut(text, "| function |")
	text, _, _ = strings.Cut(text, "\n\n")
	if !found || !isTable {
		t.Fatalf("%s has no table of functions under %q", architecture, section)
	}
	var steps []pathStep
	node := ""
	for _, row := range pathRow.FindAllStringSubmatch(text, -1) {
		if name := strings.TrimSpace(row[1]); name != "" {
			node = name
		}
		for _, link := range pathLink.FindAllStringSubmatch(row[2], -1) {
			steps = append(steps, pathStep{node, link[1], filepath.Join(filepath.Dir(architecture), link[2])})
		}
	}
	return steps
}

// traced returns the source of a file in which each of the functions prints a line when it begins and when it ends.
func traced(t *testing.T, file string, functions []string) []byte {
	t.Helper()
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	parsed, err := parser.ParseFile(fset, file, source, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range slices.Backward(parsed.Decls) {
		f, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		name := f.Name.Name
		if f.Recv != nil {
			receiver := f.Recv.List[0].Type
			if star, ok := receiver.(*ast.StarExpr); ok {
				receiver = star.X
			}
			name = receiver.(*ast.Ident).Name + "." + name
		}
		if slices.Contains(functions, name) {
			at := fset.Position(f.Body.Lbrace).Offset + 1
			source = slices.Insert(source, at, []byte(fmt.Sprintf("print(%q); defer print(%q); ", traceBegin+name+"\n", traceEnd+name+"\n"))...)
		}
	}
	return source
}

const (
	traceBegin = "trace + "
	traceEnd   = "trace - "
)

// checkPath returns an error unless there are moments, one after the other, at which each of the functions runs. log is what one
// node has printed since the request began.
func checkPath(log string, functions []string) error {
	running := map[string]int{"coreLoop.run": 1} // it runs as long as the node
	lines := strings.Split(log, "\n")
	for _, function := range functions {
		for running[function] == 0 {
			if len(lines) == 0 {
				return fmt.Errorf("%s is not called, or before the functions above it", function)
			}
			if name, begins := strings.CutPrefix(lines[0], traceBegin); begins {
				running[name]++
			} else if name, ends := strings.CutPrefix(lines[0], traceEnd); ends && running[name] > 0 {
				running[name]--
			}
			lines = lines[1:]
		}
	}
	return nil
}

// TestPathsOfRequests follows a SET and a GET through the functions that docs/ARCHITECTURE.md names for them.
func TestPathsOfRequests(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(architecture)
	if err != nil {
		t.Fatal(err)
	}
	write, read := readPath(t, string(page), "One write"), readPath(t, string(page), "One read")
	functions := map[string][]string{}
	for _, step := range slices.Concat(write, read) {
		functions[step.file] = append(functions[step.file], step.function)
	}
	changed := map[string][]byte{}
	for file, names := range functions {
		changed[file] = traced(t, file, names)
	}
	program := buildChanged(t, changed)
	c := harness.Start(t, localcluster.Options{Shards: 1, Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
		cmd.Path = program
		return nil
	}})

	// A request may take another way while the cluster has just begun, or is busy.
	harness.Eventually(t, func() error {
		const key = "user:101"
		var place struct{ Leader katakv.NodeID }
		if err := adminapi.Fetch(t.Context(), c.Nodes[0].HTTP, "/v1/locate?key="+key, &place); err != nil {
			return err
		}
		if place.Leader == 0 {
			return errors.New("the shard has no leader")
		}
		leader := c.Nodes[place.Leader-1]
		other := c.Nodes[int(place.Leader)%len(c.Nodes)]
		nodes := map[string]*localcluster.Node{"node 2": other, "node 1": leader, "all": leader, "the leader's node": leader}
		return errors.Join(
			follow(t, write, nodes, other, "SET "+key+" x"),
			follow(t, read, nodes, leader, "GET "+key),
		)
	})
}

// follow sends a command to a node, and returns an error unless it takes the path. nodes are those that the path names.
func follow(t *testing.T, path []pathStep, nodes map[string]*localcluster.Node, asked *localcluster.Node, command string) error {
	t.Helper()
	functions, before := map[*localcluster.Node][]string{}, map[*localcluster.Node]int{}
	for _, step := range path {
		node := nodes[step.node]
		if node == nil {
			t.Fatalf("%s is called on %q, which the test does not know", step.function, step.node)
		}
		functions[node] = append(functions[node], step.function)
		before[node] = len(readLog(t, node))
	}
	harness.RedisCLI(t, asked.Plain, strings.Fields(command)...)
	for node, called := range functions {
		if err := checkPath(readLog(t, node)[before[node]:], called); err != nil {
			return fmt.Errorf("%s: %w", command, err)
		}
	}
	return nil
}

func readLog(t *testing.T, n *localcluster.Node) string {
	t.Helper()
	text, err := os.ReadFile(n.Log)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
