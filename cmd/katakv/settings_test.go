package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/manual"
)

// TestSettings holds docs/reference/settings.md to the tables of settings.
func TestSettings(t *testing.T) {
	var b strings.Builder
	b.WriteString("\n## Node settings\n\n| Setting | Default | Meaning |\n| --- | --- | --- |\n")
	for _, v := range config.NewValues().All() {
		usage, _, _ := strings.Cut(v.Usage(), " [$")
		row(&b, v.Name(), v.Type(), v.String(), usage)
	}
	b.WriteString("\n## Creation settings\n\nFlags of `katakv cluster create` and `katakv up`, and names in `initial-settings`. Only `replicas` and `max-value-bytes` can be changed later. A `--max-value-bytes` below the limit of an existing cluster is ignored.\n\n" +
		"| Flag | Meaning |\n| --- | --- |\n")
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SortFlags = false
	new(settingsFlags).add(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		_, usage := pflag.UnquoteUsage(f)
		fmt.Fprintf(&b, "| `--%s` | %s |\n", f.Name, usage)
	})
	b.WriteString("\n## Cluster settings\n\nChange them at run time with `katakv set NAME=VALUE`.\n\n| Setting | Default | Meaning |\n| --- | --- | --- |\n")
	for _, s := range placement.SettingTable {
		row(&b, s.Name, s.Kind(), s.Default, s.Usage)
	}
	b.WriteString("\n")
	manual.Part(t, "../../docs/reference/settings.md", "settings", b.String())
}

func row(b *strings.Builder, name, kind, initial, usage string) {
	if initial != "" && !strings.Contains(initial, " ") {
		initial = "`" + initial + "`"
	}
	fmt.Fprintf(b, "| `%s` `%s` | %s | %s |\n", name, strings.ReplaceAll(kind, "|", `\|`), initial, usage)
}
