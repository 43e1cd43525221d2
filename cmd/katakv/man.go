package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// newManCommand returns a hidden command for those who build packages. Users read --help.
func newManCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "man DIR",
		Short:   "Generate man pages",
		Long:    "Write a manual page for every command into a directory, as katakv.1, katakv-put.1 and so on.",
		Example: "  katakv man /usr/local/share/man/man1",
		Args:    cobra.ExactArgs(1),
		Hidden:  true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return fmt.Errorf("create the directory for manual pages: %w", err)
			}
			return writeManuals(cmd.Root(), args[0])
		},
	}
}

// writeManuals writes the page of a command, and those of its subcommands.
func writeManuals(cmd *cobra.Command, dir string) error {
	path := filepath.Join(dir, manualName(cmd)+".1")
	if err := os.WriteFile(path, manualPage(cmd), 0o644); err != nil { //nolint:gosec // everyone reads manuals
		return fmt.Errorf("write a manual page: %w", err)
	}
	for _, sub := range cmd.Commands() {
		if !sub.IsAvailableCommand() || sub.IsAdditionalHelpTopicCommand() {
			continue
		}
		if err := writeManuals(sub, dir); err != nil {
			return err
		}
	}
	return nil
}

func manualName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// manualPage returns the page of a command in the format of man(7). Texts keep their line breaks, as some have tables.
func manualPage(cmd *cobra.Command) []byte {
	var page bytes.Buffer
	name := manualName(cmd)
	fmt.Fprintf(&page, ".TH %s 1 \"\" \"katakv\" \"KataKV\"\n", strings.ToUpper(name))
	fmt.Fprintf(&page, ".SH NAME\n%s \\- %s\n", roff(name), roff(cmd.Short))
	fmt.Fprintf(&page, ".SH SYNOPSIS\n.B %s\n", roff(cmd.UseLine()))
	section(&page, "DESCRIPTION", cmd.Long)
	flags(&page, "OPTIONS", cmd.NonInheritedFlags())
	section(&page, "EXAMPLES", cmd.Example)
	var related []string
	if cmd.HasParent() {
		related = append(related, roff(manualName(cmd.Parent())))
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			related = append(related, roff(manualName(sub)))
		}
	}
	if len(related) > 0 {
		fmt.Fprintf(&page, ".SH SEE ALSO\n.BR %s (1)\n", strings.Join(related, " (1),\n.BR "))
	}
	return page.Bytes()
}

func section(page *bytes.Buffer, title, text string) {
	if text == "" {
		return
	}
	fmt.Fprintf(page, ".SH %s\n.nf\n%s\n.fi\n", title, roff(text))
}

// flags appends to a man page a section with the visible flags of set, or nothing if there are none.
func flags(page *bytes.Buffer, title string, set *pflag.FlagSet) {
	if !set.HasAvailableFlags() {
		return
	}
	fmt.Fprintf(page, ".SH %s\n", title)
	set.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name, usage := describeFlag(f)
		fmt.Fprintf(page, ".TP\n.B %s\n%s\n", roff(name), roff(usage))
	})
}

// describeFlag returns the syntax of a flag, and its help with the default.
func describeFlag(f *pflag.Flag) (syntax, usage string) {
	kind, usage := pflag.UnquoteUsage(f)
	if syntax = strings.TrimSpace("--" + f.Name + " " + kind); f.Shorthand != "" {
		syntax = "-" + f.Shorthand + ", " + syntax
	}
	if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	return syntax, usage
}

// roff escapes text for man(7): characters that would be typeset differently, and lines that begin like a request.
func roff(text string) string {
	lines := strings.Split(
		strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`).
			Replace(text), "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
