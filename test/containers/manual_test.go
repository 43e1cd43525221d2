package containers

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// codeBlocks returns the code blocks of a page's section.
func codeBlocks(t *testing.T, page, heading string) (blocks []string) {
	t.Helper()
	_, section, _ := strings.Cut(readFile(t, repository+"/"+page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range regexp.MustCompile("(?s)```.*?\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	if blocks == nil {
		t.Fatalf("%s has no code under %q", page, heading)
	}
	return blocks
}

// manual returns the code blocks of a section of the page on failover.
func manual(t *testing.T, heading string) []string {
	t.Helper()
	return codeBlocks(t, "docs/getting-started/failover.md", heading)
}

// singleService returns the README's Compose file for one container.
func singleService(t *testing.T) string {
	return codeBlocks(t, "README.md", "Replace Redis in Compose")[0]
}

func TestPagesShowTheExample(t *testing.T) {
	page := manual(t, "One host")[:2]
	if file := readFile(t, repository+"/deploy/container/one-host/compose.yaml"); page[0] != file {
		t.Errorf("the manual: got\n%s\nwant\n%s", page[0], file)
	}
	if readme := codeBlocks(t, "README.md", "Add failover"); !slices.Equal(readme, page) {
		t.Errorf("the README: got %q, want %q", readme, page)
	}
}
