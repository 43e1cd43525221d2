package command_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/manual"
)

// TestDocumentation holds docs/reference/commands.md to the table.
func TestDocumentation(t *testing.T) {
	manual.Part(t, "../../../docs/reference/commands.md", "commands", documentation())
	page := documentation()
	for _, s := range command.All() {
		if !strings.Contains(page, "`"+title(s)) {
			t.Errorf("%s has no row: add its group", title(s))
		}
	}
}

// documentation is one table of commands for each group, in Markdown.
func documentation() string {
	var b strings.Builder
	type section struct {
		group command.Group
		title string
	}
	sections := []section{
		{command.GroupString, "Strings"},
		{command.GroupBitmap, "Bitmaps"},
		{command.GroupHyperLogLog, "HyperLogLogs"},
		{command.GroupHash, "Hashes"},
		{command.GroupSet, "Sets"},
		{command.GroupList, "Lists"},
		{command.GroupSortedSet, "Sorted sets"},
		{command.GroupGeo, "Geospatial"},
		{command.GroupStream, "Streams"},
		{command.GroupBloom, "Bloom filters"},
		{command.GroupKeyspace, "Keys"},
		{command.GroupSearch, "Search"},
		{command.GroupTransactions, "Transactions"},
		{command.GroupScripting, "Scripts"},
		{command.GroupPubSub, "Pub/sub"},
		{command.GroupConnection, "Connections"},
		{command.GroupServer, "Server"},
		{command.GroupCluster, "Cluster"},
		{command.GroupKata, "KataKV extensions"},
	}
	at := func(g command.Group) int {
		return slices.IndexFunc(sections, func(s section) bool { return s.group == g })
	}
	for d := range command.DataTypes {
		for _, f := range d.Commands {
			if at(f.Group) < 0 {
				sections = slices.Insert(sections, at(command.GroupKeyspace), section{f.Group, strings.ToUpper(string(f.Group))})
			}
		}
	}
	for _, g := range sections {
		fmt.Fprintf(&b, "\n## %s\n\n| Command | Description | Complexity |\n| --- | --- | --- |\n", g.title)
		for _, s := range command.All() {
			if s.Group != g.group || s.Refusal != "" {
				continue
			}
			if !s.Container() {
				b.WriteString(row(s))
			}
			for _, sub := range s.Subcommands {
				if sub.Refusal == "" {
					b.WriteString(row(sub))
				}
			}
		}
	}
	b.WriteString("\n## Refused\n\nThese commands return an error that names an alternative.\n\n" +
		"| Commands | Error |\n| --- | --- |\n")
	names, answers := map[string][]string{}, []string{}
	for _, s := range command.All() {
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			if s.Refusal == "" {
				continue
			}
			if names[s.Refusal] == nil {
				answers = append(answers, s.Refusal)
			}
			names[s.Refusal] = append(names[s.Refusal], "`"+title(s)+"`")
		}
	}
	for _, answer := range answers {
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(names[answer], ", "), answer)
	}
	for _, u := range command.UnsupportedCommands {
		fmt.Fprintf(&b, "| `%s` | unknown command: %s |\n", strings.ReplaceAll(strings.ToUpper(u.Names), " ", "`, `"), u.Reason)
	}
	b.WriteByte('\n')
	return b.String()
}

func row(s *command.Spec) string {
	syntax := strings.TrimSpace(title(s) + " " + strings.ReplaceAll(s.Syntax, "|", `\|`))
	return fmt.Sprintf("| `%s` | %s | %s |\n", syntax, s.Summary, s.Complexity)
}

func title(s *command.Spec) string {
	return strings.ToUpper(strings.ReplaceAll(s.FullName(), "|", " "))
}
