package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/testbed/manual"
)

// TestCLIReference checks that docs/reference/cli.md matches the help of the commands.
func TestCLIReference(t *testing.T) {
	root, _ := newRootCommand()
	r := reference{t: t, root: root}
	r.WriteString("\n| Command | Purpose |\n| --- | --- |\n")
	for _, cmd := range subcommands(root) {
		fmt.Fprintf(&r, "| %s | %s |\n", commandLink(cmd), cmd.Short)
	}

	r.WriteString("\n## Shared flags\n\nThe usage line of a command links to the shared flags that it accepts. " +
		"If the command also lists one of them itself, that description applies.\n")
	access := r.group("Access", nil, "status", "user", "password-file", "tls-ca", "tls-cert", "tls-key")
	admin := r.group("Admin", access, "top", "addr", "json", "timeout")
	r.group("Wait", admin, "drain", "wait", "timeout")
	key := r.group("Key", access, "get", "addr", "database", "json", "timeout")
	r.group("Write", key, "put", "if-absent", "if-present", "if-value", "if-not-value", "if-at-least", "if-at-most",
		"if-revision", "if-key", "journey", "otlp")
	r.group("Migration", access, "import", "addr", "json", "redis-password-file", "redis-ca", "redis-cert",
		"redis-key", "resume", "yes", "give-up-after")

	for _, cmd := range subcommands(root) {
		r.command(cmd, "##")
	}
	manual.Part(t, "../../docs/reference/cli.md", "commands", r.String()+"\n")
}

// reference builds the page.
type reference struct {
	strings.Builder
	t      *testing.T
	root   *cobra.Command
	groups []*flagGroup
}

// flagGroup is a set of flags that the page describes once for several commands.
type flagGroup struct {
	link  string
	items map[string]string // by the flag's name
}

// group describes the named flags of the command model as a group, which also includes those of base.
func (r *reference) group(title string, base *flagGroup, model string, names ...string) *flagGroup {
	g := &flagGroup{
		link:  fmt.Sprintf("[%s flags](#%[1]s-flags)", strings.ToLower(title)),
		items: map[string]string{},
	}
	fmt.Fprintf(r, "\n### %s flags\n\n", title)
	if base != nil {
		fmt.Fprintf(r, "- the %s\n", base.link)
		maps.Copy(g.items, base.items)
	}
	cmd, _, _ := r.root.Find([]string{model})
	for _, name := range names {
		f := cmd.Flag(name)
		if f == nil {
			r.t.Fatalf("%s has no flag --%s", cmd.CommandPath(), name)
		}
		g.items[name] = flagItem(f)
		r.WriteString(g.items[name])
	}
	r.groups = append(r.groups, g)
	return g
}

// describes reports whether the group has the same description of a flag.
func (g *flagGroup) describes(f *pflag.Flag) bool { return g.items[f.Name] == flagItem(f) }

// command writes the section of a command, and those of its subcommands.
func (r *reference) command(cmd *cobra.Command, heading string) {
	fmt.Fprintf(r, "\n%s %s\n", heading, cmd.CommandPath())
	links, own := r.splitFlags(cmd)
	if len(links) > 0 {
		fmt.Fprintf(r, "\n`%s`, including the %s\n", cmd.UseLine(), strings.Join(links, " and the "))
	} else if cmd.UseLine() != cmd.CommandPath() {
		fmt.Fprintf(r, "\n`%s`\n", cmd.UseLine())
	}
	r.description(cmd)
	r.twins(cmd)
	r.example(cmd)
	if len(own) > 0 {
		r.WriteString("\n" + flagItems(own))
	}
	for _, sub := range subcommands(cmd) {
		if twinOf(sub) == nil {
			r.command(sub, heading+"#")
		}
	}
}

// splitFlags returns links to the descriptions of a command's shared flags, and the flags that remain to be described.
func (r *reference) splitFlags(cmd *cobra.Command) (links []string, own []*pflag.Flag) {
	flags := visibleFlags(cmd)
	own = flags
	for _, g := range r.groups {
		rest := slices.DeleteFunc(slices.Clone(flags), g.describes)
		if hasFlags(cmd, slices.Collect(maps.Keys(g.items))) && len(rest) < len(own) {
			links = []string{g.link}
			own = rest
		}
	}

	var creation []string
	creationFlags().VisitAll(func(f *pflag.Flag) { creation = append(creation, f.Name) })
	for _, table := range []struct {
		link  string
		names []string
	}{
		{"[node settings](settings.md#node-settings)", config.Names()},
		{"[creation settings](settings.md#creation-settings)", creation},
	} {
		if hasFlags(cmd, table.names) {
			links = append(links, table.link)
			own = slices.DeleteFunc(own, func(f *pflag.Flag) bool { return slices.Contains(table.names, f.Name) })
		}
	}
	return links, own
}

func (r *reference) description(cmd *cobra.Command) {
	for text := range strings.SplitSeq(cmp.Or(cmd.Long, cmd.Short+"."), "\n\n") {
		isIndented := strings.Contains("\n"+text, "\n ") // a table, or a list of commands
		switch {
		case isIndented && cmd.Name() == "set":
			r.WriteString("\nSee the [cluster settings](settings.md#cluster-settings) for names and values.\n")
		case isIndented:
			fmt.Fprintf(r, "\n```text\n%s\n```\n", text)
		default:
			fmt.Fprintf(r, "\n%s\n", markdownEscaper.Replace(text))
		}
	}
}

// twins mentions the subcommands that share their help with a top-level command. They get no section of their own.
func (r *reference) twins(cmd *cobra.Command) {
	var previews []string
	var previewFlags string
	for _, sub := range subcommands(cmd) {
		twin := twinOf(sub)
		if twin == nil {
			continue
		}
		if flagItems(visibleFlags(sub)) == flagItems(visibleFlags(twin)) {
			fmt.Fprintf(r, "\n`%s` is the same as %s.\n", sub.CommandPath(), commandLink(twin))
			continue
		}
		links, own := r.splitFlags(sub)
		shared := strings.Join(links, " and the ")
		previewFlags = cmp.Or(previewFlags, shared)
		if len(own) > 0 || shared != previewFlags {
			r.t.Errorf("%s needs a section, because its flags differ from those of its siblings", sub.CommandPath())
		}
		previews = append(previews, commandLink(twin))
	}
	if len(previews) > 0 {
		fmt.Fprintf(r, "\nCOMMAND is a subcommand below, or one of these with its arguments and the %s: %s.\n",
			previewFlags, strings.Join(previews, ", "))
	}
}

// example writes the examples of a command, unless its parent has just shown them.
func (r *reference) example(cmd *cobra.Command) {
	text := strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n")[1:]
	isShown := cmd.Parent() != r.root && strings.Contains(cmd.Parent().Example+"\n", cmd.Example+"\n")
	switch {
	case text == "" || isShown:
	case strings.Contains(text, "\n"):
		fmt.Fprintf(r, "\n```sh not-run\n%s\n```\n", text)
	default:
		fmt.Fprintf(r, "\nExample: `%s`\n", text)
	}
}

// twinOf returns the top-level command whose help a subcommand shares, as 'plan drain' does, or nil.
func twinOf(cmd *cobra.Command) *cobra.Command {
	twin, _, _ := cmd.Root().Find([]string{cmd.Name()})
	if twin == cmd || twin.Short != cmd.Short {
		return nil
	}
	return twin
}

func subcommands(cmd *cobra.Command) []*cobra.Command {
	all := slices.Clone(cmd.Commands())
	return slices.DeleteFunc(all, func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

func commandLink(cmd *cobra.Command) string {
	return fmt.Sprintf("[`%s`](#%s)", cmd.Name(), manualName(cmd))
}

func visibleFlags(cmd *cobra.Command) []*pflag.Flag {
	var flags []*pflag.Flag
	add := func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, f)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return flags
}

func hasFlags(cmd *cobra.Command, names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return cmd.Flag(name) == nil })
}

func flagItems(flags []*pflag.Flag) string {
	var list strings.Builder
	for _, f := range flags {
		list.WriteString(flagItem(f))
	}
	return list.String()
}

func flagItem(f *pflag.Flag) string {
	syntax, usage := describeFlag(f)
	return fmt.Sprintf("- `%s`: %s\n", syntax, markdownEscaper.Replace(usage))
}

var markdownEscaper = strings.NewReplacer("|", `\|`, "$", `\$`, "*", `\*`, "<", `\<`)
