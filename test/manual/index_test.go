package manual

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestIndex checks that the standard term for each topic is a link in the index, and that the linked page uses it.
func TestIndex(t *testing.T) {
	index := readLowercase(t, indexPage)
	links := regexp.MustCompile(`\[([^]]+)\]\(([^)#]+)`).FindAllStringSubmatch(index, -1)
	for term, page := range map[string]string{
		"authentication":     "guides/access.md",
		"cdc":                "guides/cdc.md",
		"disaster":           "guides/recovery.md",
		"high availability":  "guides/high-availability.md",
		"migration":          "guides/importing.md",
		"mtls":               "guides/tls.md",
		"point-in-time":      "guides/point-in-time-recovery.md",
		"pub/sub":            "reference/redis.md",
		"rebalance":          "guides/operating.md",
		"replication factor": "guides/sizing.md",
		"rolling":            "guides/operating.md",
		"sizing":             "guides/sizing.md",
		"throughput":         "reference/performance.md",
		"troubleshooting":    "guides/troubleshooting.md",
	} {
		if !slices.ContainsFunc(links, func(link []string) bool { return strings.Contains(link[1], term) && link[2] == page }) {
			t.Errorf("the index has no link from %q to %s", term, page)
		}
		if !strings.Contains(readLowercase(t, docs+page), term) {
			t.Errorf("%s does not mention %q", page, term)
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	index := readLowercase(t, indexPage)
	for _, page := range manualPages(t) {
		if name := strings.TrimPrefix(page, docs); !strings.Contains(index, "]("+strings.ToLower(name)+")") {
			t.Errorf("the index has no link to %s", name)
		}
	}
}

func readLowercase(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ToLower(string(text))
}
