package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/store/command"
)

// takesServerOptions reports whether a user may mistake the command for redis-server.
func takesServerOptions(cmd *cobra.Command) bool {
	return slices.Contains([]string{"katakv", "katakv serve", "katakv up", "katakv cluster create"}, cmd.CommandPath())
}

// nativeEquivalents say how `katakv serve` does what the most common directives do.
var nativeEquivalents = map[string]string{
	"port":                   "--plain-listen HOST:PORT",
	"bind":                   "--plain-listen HOST:PORT",
	"unixsocket":             "--plain-listen unix://PATH",
	"dir":                    "--data",
	"loglevel":               "--log-level",
	"requirepass":            "$KATAKV_PASSWORD with --single",
	"protected-mode":         "--insecure-listen",
	"tls-cert-file":          "--tls-cert",
	"tls-key-file":           "--tls-key",
	"tls-ca-cert-file":       "--tls-ca",
	"maxmemory":              "CONFIG SET maxmemory",
	"maxmemory-policy":       "CONFIG SET maxmemory-policy",
	"notify-keyspace-events": "CONFIG SET notify-keyspace-events",
}

// redisFlagAdvice returns advice for an unknown flag that redis-server or redis-cli has, and otherwise "".
func redisFlagAdvice(cmd *cobra.Command, name string) string {
	if takesServerOptions(cmd) && redisconf.IsDirective(name) {
		advice := "it is a Redis directive, which 'katakv redis-server' accepts"
		if equivalent := nativeEquivalents[name]; equivalent != "" {
			advice += "; with 'katakv serve', use " + equivalent
		}
		return advice
	}
	switch {
	case cmd.Flags().Lookup("addr") == nil:
	case name == "p" || name == "port" || name == "host":
		return "name the node with --addr HOST:PORT"
	case name == "a" || name == "pass":
		return "set $KATAKV_PASSWORD, or use --password-file"
	}
	return ""
}

// withoutDirectiveValues shortens a command line such as 'katakv --save 60 1' to its first flag, which then gets the
// advice for a directive. Cobra would take the value 1 for a misspelled command.
func withoutDirectiveValues(root *cobra.Command, args []string) []string {
	if cmd, _, _ := root.Find(args); cmd == root && len(args) > 0 {
		if name, isFlag := strings.CutPrefix(args[0], "--"); isFlag && redisconf.IsDirective(name) {
			return args[:1]
		}
	}
	return args
}

// redisHint returns a line of advice for a rejected command line that has a Redis command or one of Redis's files, as
// in 'katakv hgetall cart' or 'katakv serve redis.conf'. Otherwise it returns "".
func redisHint(cmd *cobra.Command, args []string) string {
	if !takesServerOptions(cmd) || len(args) == 0 {
		return ""
	}
	for _, arg := range args {
		switch {
		case strings.HasSuffix(arg, ".conf"):
			return fmt.Sprintf("To start from a Redis configuration, run 'katakv redis-server %s'.\n", arg)
		case strings.HasSuffix(arg, ".rdb") || strings.HasSuffix(arg, ".aof"):
			return "To start from Redis's data, run 'katakv redis-server' in its directory. " +
				"'katakv import' copies it into a running cluster.\n"
		}
	}
	spec, known := command.Lookup([]byte(args[0]))
	if !known || cmd.HasParent() {
		return ""
	}
	return fmt.Sprintf("%s is a Redis command: send it with redis-cli to a plain port (7300 by default). "+
		"'katakv get KEY' shows keys of any type.\n", strings.ToUpper(spec.Name))
}
