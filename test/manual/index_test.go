package manual

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestIndex checks that the standard term for each topic is a link in the README's index, and that the linked page uses it.
func TestIndex(t *testing.T) {
	_, index, _ := strings.Cut(readLowercase(t, "../../README.md"), "\n## documentation\n")
	links := regexp.MustCompile(`\[([^]]+)\]\(docs/([^)#]+)`).FindAllStringSubmatch(index, -1)
	for term, page := range map[string]string{
		"authentication":     "access.md",
		"cdc":                "cdc.md",
		"disaster":           "recovery.md",
		"high availability":  "high-availability.md",
		"migration":          "importing.md",
		"mtls":               "tls.md",
		"point-in-time":      "point-in-time-recovery.md",
		"pub/sub":            "redis.md",
		"rebalance":          "operating.md",
		"replication factor": "sizing.md",
		"rolling":            "operating.md",
		"sizing":             "sizing.md",
		"throughput":         "performance.md",
		"troubleshooting":    "troubleshooting.md",
	} {
		if !slices.ContainsFunc(links, func(link []string) bool { return strings.Contains(link[1], term) && link[2] == page }) {
			t.Errorf("the README's index has no link from %q to %s", term, page)
		}
		if !strings.Contains(readLowercase(t, "../../docs/"+page), term) {
			t.Errorf("%s does not mention %q", page, term)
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
