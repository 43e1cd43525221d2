package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestEveryCommandExplainsItself walks the tree of commands.
func TestEveryCommandExplainsItself(t *testing.T) {
	root, _ := newRootCommand()
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		if cmd.Short == "" || strings.HasSuffix(cmd.Short, ".") {
			t.Errorf("%s: the short text is %q", cmd.CommandPath(), cmd.Short)
		}
		if cmd.RunE != nil && !cmd.HasSubCommands() && cmd.Example == "" {
			t.Errorf("%s has no example", cmd.CommandPath())
		}
		for _, c := range cmd.Commands() {
			walk(c)
		}
	}
	walk(root)
}

func TestExitCodes(t *testing.T) {
	tests := []struct {
		name  string
		args  []string
		code  int
		words string // in standard error, or in standard output where the code is 0
	}{
		{"no arguments", []string{}, exitOK, "Usage:"},
		{"help", []string{"serve", "--help"}, exitOK, "KATAKV_PEER_LISTEN"},
		{"group", []string{"cluster"}, exitOK, "create"},
		{"version", []string{"version"}, exitOK, "katakv " + version},
		{"unknown command", []string{"sevre"}, exitUsage, "Did you mean this?"},
		{"command of Redis", []string{"hgetall", "cart"}, exitUsage, "'katakv get KEY' shows keys of any type"},
		{"bad limit", []string{"get", "k", "--limit", "-1"}, exitUsage, "or 0 for all"},
		{"unknown flag", []string{"get", "k", "--adr", "x"}, exitUsage, "did you mean --addr?"},
		{"unknown short flag", []string{"get", "k", "-x"}, exitUsage, "unknown shorthand flag"},
		{"negative number", []string{"incr", "stock", "-3"}, exitUsage, "incr stock -- -3"},
		{"flag without value", []string{"get", "k", "--addr"}, exitUsage, "needs an argument"},
		{"bad value", []string{"get", "k", "--timeout", "soon"}, exitUsage, "invalid"},
		{"bad setting", []string{"serve", "--cores", "x"}, exitUsage, "not an integer"},
		{"no data directory", []string{"serve"}, exitSettings, "--data DIR"},
		{"wrong setting", []string{"serve", "--data", "x", "--memory", "1MiB"}, exitSettings, "1MiB is too little"},
		{"no settings file", []string{"serve", "--config", "/nowhere/katakv.yaml"}, exitSettings, "no such file"},
		{"too few arguments", []string{"put", "k"}, exitUsage, "katakv put --help"},
		{"usage line", []string{"put", "k"}, exitUsage, "Usage: katakv put KEY VALUE"},
		{"not there", []string{"get", "k", "--addr", "127.0.0.1:1"}, exitFailure, "refused"},
		{"no node to look at", []string{"status", "--addr", "127.0.0.1:1"}, exitFailure, "refused: is this the HTTP port"},
		{"write not applied", []string{"put", "k", "v", "--addr", "127.0.0.1:1"}, exitFailure, "was not applied"},
		{"list of scenarios", []string{"chaos", "--list"}, exitOK, "kill -9 of all nodes at once"},
		{"unknown scenario", []string{"chaos", "--scenario", "thunder"}, exitUsage, "there are: kill, kill-leaders"},
		{"no clients", []string{"chaos", "--clients", "0"}, exitUsage, "positive"},
		{"too few nodes", []string{"chaos", "--nodes", "2"}, exitUsage, "--nodes 2 is out of range"},
		{"negative", []string{"up", "--nodes", "-1", "--data", "/nowhere/x"}, exitUsage, "positive"},
		{"zero nodes", []string{"up", "--nodes", "0", "--data", "/nowhere/x"}, exitUsage, "positive"},
		{"zero shards", []string{"cluster", "create", "--peers", "127.0.0.1:1", "--shards", "0"}, exitUsage, "positive"},
		{"zero time", []string{"up", "--request-retention", "0", "--data", "/nowhere/x"}, exitUsage, "positive"},
		{"zero connections", []string{"load", "x", "--connections", "0"}, exitUsage, "positive"},
		{"zero patience", []string{"get", "k", "--timeout", "0s"}, exitUsage, "positive"},
		{"no moves", []string{"set", "moves=0"}, exitUsage, "hold=true"},
		{"never dead", []string{"plan", "set", "dead-after=0"}, exitUsage, "hold=true"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var stdout, stderr bytes.Buffer
			code := run(context.Background(), test.args, strings.NewReader(""), &stdout, &stderr)
			told := &stderr
			if test.code == exitOK {
				told = &stdout
			}
			if code != test.code || !strings.Contains(told.String(), test.words) {
				t.Errorf("got exit code %d, %q and %q, want %d and %q", code, stdout.String(), stderr.String(), test.code, test.words)
			}
		})
	}
}

func TestProgressFileHasTwoFlags(t *testing.T) {
	for _, name := range []string{"import", "export", "load", "restore"} {
		for given, other := range map[string]string{"state": "resume", "resume": "state"} {
			root, _ := newRootCommand()
			cmd, _, err := root.Find([]string{name})
			if err == nil {
				err = cmd.ParseFlags([]string{"--" + given, "progress.json"})
			}
			if err != nil {
				t.Fatalf("%s --%s: %v", name, given, err)
			}
			if got, err := cmd.Flags().GetString(other); got != "progress.json" {
				t.Errorf("%s --%s: --%s is %q, %v", name, given, other, got, err)
			}
		}
	}
}
