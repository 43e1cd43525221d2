package console_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/console"
)

// maxBytes keeps the console small: what it costs every binary, and a browser on a slow line.
const maxBytes = 144 << 10

// reference finds what a page or a module loads.
var reference = regexp.MustCompile(`(?:src|href)="([^"#]+)"|(?:from|import) '\./([^']+)'`)

// TestFilesAreWhole: everything that is loaded is here, and everything that is here is loaded.
func TestFilesAreWhole(t *testing.T) {
	files, size := map[string]bool{}, 0
	for _, f := range console.Files() {
		files[f.Name] = f.Name == console.Page
		size += len(f.Data)
	}
	if size > maxBytes {
		t.Errorf("%d bytes, want at most %d", size, maxBytes)
	}
	for _, f := range console.Files() {
		for _, match := range reference.FindAllStringSubmatch(string(f.Data), -1) {
			name := match[1] + match[2]
			if _, known := files[name]; !known {
				t.Errorf("%s loads %q, which is not here", f.Name, name)
			}
			files[name] = true
		}
	}
	for name, used := range files {
		if !used {
			t.Errorf("nothing loads %s", name)
		}
	}
}

// TestNothingIsTakenForCode holds what the page's policy demands, and that text never becomes HTML.
func TestNothingIsTakenForCode(t *testing.T) {
	forbidden := []struct{ pattern, why string }{
		{`https?://`, "nothing comes from elsewhere"},
		{`innerHTML|outerHTML|insertAdjacentHTML|document\.write|DOMParser|srcdoc`, "text must stay text"},
		{`\beval\(|new Function|setTimeout\(['"]`, "text must stay text"},
		{`\sstyle="|\son[a-z]+="`, "the policy forbids what is in line"},
	}
	for _, f := range console.Files() {
		text := strings.ReplaceAll(string(f.Data), "http://www.w3.org/2000/svg", "") // a name, not an address
		for _, rule := range forbidden {
			if found := regexp.MustCompile(rule.pattern).FindString(text); found != "" {
				t.Errorf("%s has %q: %s", f.Name, found, rule.why)
			}
		}
	}
	page := console.Files()[slices.IndexFunc(console.Files(), func(f console.File) bool { return f.Name == console.Page })]
	for _, script := range regexp.MustCompile(`(?s)<(script|style)[^>]*>(.*?)</`).FindAllStringSubmatch(string(page.Data), -1) {
		if strings.TrimSpace(script[2]) != "" {
			t.Errorf("the page has a %s in line, which its policy forbids", script[1])
		}
	}
}
