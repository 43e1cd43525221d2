package main

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/manual"
)

const settingsPage = "../../docs/reference/settings.md"

// TestSettings holds docs/reference/settings.md to the tables of settings.
func TestSettings(t *testing.T) {
	var b strings.Builder
	b.WriteString("\n## Node settings\n\n| Setting | Default | Meaning |\n| --- | --- | --- |\n")
	for _, v := range config.NewValues().All() {
		usage, _, _ := strings.Cut(v.Usage(), " [$")
		row(&b, v.Name(), v.Type(), v.String(), usage)
	}
	b.WriteString("\n## Creation settings\n\n" +
		"These are flags of `katakv cluster create` and `katakv up`, and names in `initial-settings`. " +
		"Only `replicas` and `max-value-bytes` can be changed later. " +
		"A `--max-value-bytes` below the limit of an existing cluster is ignored.\n\n" +
		"| Flag | Meaning |\n| --- | --- |\n")
	creationFlags().VisitAll(func(f *pflag.Flag) {
		syntax, usage := describeFlag(f)
		fmt.Fprintf(&b, "| `%s` | %s |\n", syntax, usage)
	})
	b.WriteString("\n## Cluster settings\n\nChange them at run time with `katakv set NAME=VALUE`.\n\n" +
		"| Setting | Default | Meaning |\n| --- | --- | --- |\n")
	for _, s := range placement.SettingTable {
		row(&b, s.Name, s.Kind(), s.Default, s.Usage)
	}
	b.WriteString("\n")
	manual.Part(t, settingsPage, "settings", b.String())
}

// variableInSource matches the ways in which the program names a variable: a constant for [config.EnvName], a literal
// argument of that function, and a full name that is looked up.
var variableInSource = regexp.MustCompile(
	`(?:Variable += "|EnvName\("|(?:Getenv|LookupEnv)\("KATAKV_)([a-z][a-z0-9-]*"|[A-Z0-9_]+"\))`)

// TestVariablesAreDocumented checks that the page names every KATAKV_ variable that the program reads. Those of node
// settings need no mention, because the page gives the rule for their names.
func TestVariablesAreDocumented(t *testing.T) {
	page, err := os.ReadFile(settingsPage)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	err = fs.WalkDir(os.DirFS("."), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range variableInSource.FindAllStringSubmatch(string(source), -1) {
			names = append(names, strings.TrimRight(match[1], `")`))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(names, configVariable) {
		t.Fatalf("found only the variables %q: variableInSource no longer fits the code", names)
	}
	for _, name := range names {
		variable := config.EnvName(name)
		isSetting := slices.Contains(config.Names(), name)
		if !isSetting && !strings.Contains(string(page), "`"+variable+"`") {
			t.Errorf("the program reads %s, but docs/reference/settings.md does not name it", variable)
		}
	}
}

// creationFlags returns the flags for the settings of a new cluster.
func creationFlags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SortFlags = false
	new(settingsFlags).add(flags)
	return flags
}

func row(b *strings.Builder, name, kind, initial, usage string) {
	if initial != "" && !strings.Contains(initial, " ") {
		initial = "`" + initial + "`"
	}
	fmt.Fprintf(b, "| `%s` `%s` | %s | %s |\n", name, strings.ReplaceAll(kind, "|", `\|`), initial, usage)
}
