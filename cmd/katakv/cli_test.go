package main

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/katakv/katakv/internal/testbed/manual"
)

// TestCLIReference checks that docs/reference/cli.md matches the help of the commands.
func TestCLIReference(t *testing.T) {
	root, _ := newRootCommand()
	common := &cobra.Command{}
	new(httpFlags).add(common)
	addJSONFlag(common, new(bool))

	r := reference{common: common.Flags()}
	r.WriteString("\n| Command | Purpose |\n| --- | --- |\n")
	for _, cmd := range root.Commands() {
		if cmd.IsAvailableCommand() {
			fmt.Fprintf(&r, "| [`%s`](#%s) | %s |\n", cmd.Name(), manualName(cmd), cmd.Short)
		}
	}
	r.WriteString("\n## Common flags\n\nEach command lists those that it accepts.\n" + flagHeader)
	r.common.VisitAll(func(f *pflag.Flag) { r.WriteString(flagRow(f)) })
	for _, cmd := range root.Commands() {
		r.command(cmd, "##")
	}
	manual.Part(t, "../../docs/reference/cli.md", "commands", r.String()+"\n")
}

const flagHeader = "\n| Flag | Meaning |\n| --- | --- |\n"

func flagRow(f *pflag.Flag) string {
	syntax, usage := describeFlag(f)
	return fmt.Sprintf("| `%s` | %s |\n", syntax, markdownEscaper.Replace(usage))
}

var markdownEscaper = strings.NewReplacer("|", `\|`, "$", `\$`, "*", `\*`, "<", `\<`)

// reference builds the page.
type reference struct {
	strings.Builder
	common *pflag.FlagSet // described once
}

func (r *reference) command(cmd *cobra.Command, heading string) {
	if !cmd.IsAvailableCommand() {
		return
	}
	fmt.Fprintf(r, "\n%s %s\n\n`%s`\n\n", heading, cmd.CommandPath(), cmd.UseLine())
	// 'plan drain' and 'cluster status' share their help with a top-level command.
	if twin, _, _ := cmd.Root().Find([]string{cmd.Name()}); twin != cmd && twin.Short == cmd.Short {
		fmt.Fprintf(r, "See [`%s`](#%s).\n", twin.CommandPath(), manualName(twin))
	} else {
		r.description(cmd)
	}
	r.flags(cmd)
	for _, sub := range cmd.Commands() {
		r.command(sub, heading+"#")
	}
}

func (r *reference) description(cmd *cobra.Command) {
	paragraphs := strings.Split(cmp.Or(cmd.Long, cmd.Short+"."), "\n\n")
	for i, text := range paragraphs {
		paragraphs[i] = markdownEscaper.Replace(text)
		if strings.Contains("\n"+text, "\n ") { // indented lines are a table or a list of commands
			paragraphs[i] = "```text\n" + text + "\n```"
		}
	}
	r.WriteString(strings.Join(paragraphs, "\n\n") + "\n")
	if cmd.Example != "" {
		fmt.Fprintf(r, "\n```sh not-run%s\n```\n", strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n"))
	}
}

func (r *reference) flags(cmd *cobra.Command) {
	var rows, shared []string
	add := func(f *pflag.Flag) {
		if common := r.common.Lookup(f.Name); common != nil && flagRow(common) == flagRow(f) {
			shared = append(shared, "`--"+f.Name+"`")
		} else if !f.Hidden {
			rows = append(rows, flagRow(f))
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	if len(rows) > 0 {
		r.WriteString(flagHeader + strings.Join(rows, ""))
	}
	if len(shared) > 0 {
		fmt.Fprintf(r, "\n[Common flags](#common-flags): %s.\n", strings.Join(shared, ", "))
	}
}
