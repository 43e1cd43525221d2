package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/manual"
	"github.com/katakv/katakv/test/harness"
)

// TestMetricsAreDocumented holds docs/reference/metrics.md, the alerts and the dashboard to the metrics of a node.
func TestMetricsAreDocumented(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 3})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "SET", "a", "b")
	harness.Do(t, conn, "GET", "a")
	told := map[string]bool{}
	page := string(ask(t, 200, "GET", c.Nodes[0].HTTP, "/metrics", nil).Body)
	page += string(ask(t, 200, "GET", c.Nodes[0].HTTP, "/metrics", nil).Body) // which has counted the first one
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`).FindAllStringSubmatch(page, -1) {
		told[m[1]] = true
		if m[2] == "histogram" {
			told[m[1]+"_bucket"], told[m[1]+"_sum"], told[m[1]+"_count"] = true, true, true
		}
	}
	for _, want := range []string{`katakv_command_calls_total{command="set",port="plain"} 1`, `katakv_command_seconds_count{command="get",port="plain"} 1`} {
		if !strings.Contains(page, want+"\n") {
			t.Errorf("a node does not tell %s", want)
		}
	}

	names := regexp.MustCompile(`\b(katakv|process|go)_[a-z_]*[a-z]\b`)
	used := func(file string) []string {
		data, err := os.ReadFile(filepath.Join("../..", file))
		if err != nil {
			t.Fatal(err)
		}
		found := names.FindAllString(string(data), -1)
		if len(found) == 0 {
			t.Errorf("%s names no metric", file)
		}
		for _, name := range found {
			if !told[name] {
				t.Errorf("%s: no node tells %s", file, name)
			}
		}
		return found
	}
	used("deploy/monitoring/alerts.yaml")
	used("deploy/monitoring/dashboard.json")
	used("docs/reference/metrics.md")
	manual.Part(t, "../../docs/reference/metrics.md", "metrics", metricsTable(page))

	var board struct {
		Panels []struct {
			Title   string
			Type    string
			Targets []struct{ Expr string }
		}
	}
	data, err := os.ReadFile("../../deploy/monitoring/dashboard.json")
	if err == nil {
		err = json.Unmarshal(data, &board)
	}
	if err != nil || len(board.Panels) == 0 {
		t.Fatalf("the dashboard has no panels: %v", err)
	}
	for _, p := range board.Panels {
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("panel %q shows nothing", p.Title)
		}
	}
}

// metricsTable has a row for each family of KataKV's own.
func metricsTable(page string) string {
	labels := map[string]map[string]bool{}
	for _, series := range regexp.MustCompile(`(?m)^(katakv_\w+)\{(.*)\} `).FindAllStringSubmatch(page, -1) {
		family := regexp.MustCompile(`_(bucket|sum|count)$`).ReplaceAllString(series[1], "")
		if labels[family] == nil {
			labels[family] = map[string]bool{}
		}
		for _, label := range regexp.MustCompile(`(\w+)="`).FindAllStringSubmatch(series[2], -1) {
			labels[family][label[1]] = true
		}
	}
	rows := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^# HELP (katakv_\w+) (.*)\n# TYPE \S+ (\w+)$`).FindAllStringSubmatch(page, -1) {
		of := slices.DeleteFunc(slices.Sorted(maps.Keys(labels[m[1]])), func(label string) bool { return label == "le" })
		rows[m[1]] = fmt.Sprintf("| `%s` | %s | %s | %s |\n", m[1], m[3], strings.Join(of, ", "), m[2])
	}
	table := "\n| Name | Type | Labels | Meaning |\n| --- | --- | --- | --- |\n"
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		table += rows[name]
	}
	return table + "\n"
}
