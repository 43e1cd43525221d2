package tidy_test

import (
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/tidy"
)

// TestTree runs every check over this repository.
func TestTree(t *testing.T) {
	tree, err := tidy.Load("../../..")
	if err != nil {
		t.Fatal(err)
	}
	if tree.Packages["internal/testbed/tidy"] == nil {
		t.Fatalf("got %d packages without this one: the tree was not read", len(tree.Packages))
	}
	checks := []struct {
		name  string
		check func(*tidy.Tree) []string
	}{
		{"tables", tables},
		{"parsed", tidy.Parsed},
		{"imports", tidy.Imports},
		{"owners", tidy.Owned},
		{"pure reach", tidy.PureReach},
		{"pure code", tidy.PureCode},
		{"goroutines", tidy.Goroutines},
		{"package docs", tidy.PackageDocs},
		{"links", tidy.Links},
		{"map of packages", tidy.Mapped},
		{"features", tidy.Features},
		{"sizes", tidy.Sizes},
		{"lengths", tidy.Lengths},
		{"sleeps", tidy.Sleeps},
		{"widths", tidy.Widths},
		{"words", func(tree *tidy.Tree) []string { return tidy.Words(tree, registryHosts()...) }},
	}
	for _, check := range checks {
		t.Run(check.name, func(t *testing.T) {
			for _, finding := range check.check(tree) {
				t.Error(finding)
			}
		})
	}
}

// tables finds slips in the tables of rules: packages that are not there, lines that contradict or repeat each other.
func tables(tree *tidy.Tree) []string {
	var found []string
	exists := func(dir, where string) {
		if tree.Packages[dir] == nil {
			found = append(found, where+" names "+dir+", which does not exist")
		}
	}
	for dir, rule := range tidy.Packages {
		exists(dir, "Packages")
		if rule.Pure && rule.Goroutines {
			found = append(found, dir+" is pure and has goroutines")
		}
		for _, from := range rule.OnlyFrom {
			exists(from, dir)
		}
	}
	seen := map[string]bool{}
	for _, owner := range tidy.Owners {
		if seen[owner.Path] {
			found = append(found, owner.Path+" has two lines in Owners")
		}
		seen[owner.Path] = true
		for _, dir := range owner.Packages {
			exists(dir, owner.Path)
		}
	}
	return found
}

// registryHosts returns the hosts that this machine gets its modules from.
func registryHosts() []string {
	value, err := exec.Command("go", "env", "GOPROXY").Output()
	if err != nil {
		value = []byte(os.Getenv("GOPROXY"))
	}
	var hosts []string
	for proxy := range strings.FieldsFuncSeq(strings.TrimSpace(string(value)), func(r rune) bool { return r == ',' || r == '|' }) {
		if address, err := url.Parse(proxy); err == nil && strings.Contains(address.Hostname(), ".") {
			hosts = append(hosts, address.Hostname())
		}
	}
	return hosts
}
