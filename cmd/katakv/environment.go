package main

import (
	"fmt"
	"io"
	"os"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/daemon"
)

// Variables that commands read in addition to the settings of a node. config.EnvName returns their full names.
const (
	configVariable = "config" // the file with settings
	addrVariable   = "addr"   // a default for --addr

	// localNodesVariable is set by 'katakv up': the number of nodes that share the machine.
	localNodesVariable = "local-nodes"

	// ignoreDirectivesVariable is [redisconf.Environment.IgnoreDirectives].
	ignoreDirectivesVariable = "ignore-directives"
	// For authentication: see accessFlags.
	userVariable         = config.UserVariable
	passwordVariable     = config.PasswordVariable
	passwordFileVariable = "password-file"

	// For authentication to a Redis, to import from it or to export to it.
	redisPasswordVariable     = "redis-password"
	redisPasswordFileVariable = "redis-password-file"
)

// strays returns the environment variables that look like settings of KataKV but that nothing reads.
func strays() []config.Stray {
	return config.Strays(os.Environ(), configVariable, addrVariable, localNodesVariable, config.ImageVariable,
		userVariable, passwordVariable, passwordFileVariable, redisPasswordVariable, redisPasswordFileVariable,
		sentinelPasswordVariable, daemonVariable, daemon.AdoptVariable, daemon.SkipIndexesVariable,
		daemon.SkipTypesVariable, daemon.RecoverVariable, ignoreDirectivesVariable, config.SecretVariable)
}

// describeStray says what is wrong with a variable, and what to do.
func describeStray(s config.Stray) string {
	if s.Near != "" {
		return fmt.Sprintf("the variable %s is not a setting and is ignored: did you mean %s?", s.Name, s.Near)
	}
	return fmt.Sprintf("the variable %s is not a setting and is ignored: 'katakv serve --help' lists the settings",
		s.Name)
}

// warnOfStrays writes a warning for each of the [strays] for which wanted returns true.
func warnOfStrays(w io.Writer, wanted func(config.Stray) bool) {
	for _, s := range strays() {
		if wanted(s) {
			_, _ = fmt.Fprintln(w, "katakv: "+describeStray(s))
		}
	}
}
