package redisconf

import (
	"slices"
	"strings"
)

// StackVariable is where users of the image Redis Stack put the options of its server.
const StackVariable = "REDIS_ARGS"

// Environment has the variables that affect a configuration.
type Environment struct {
	// IgnoreDirectives names unknown directives that do not stop the start, separated by commas or spaces.
	IgnoreDirectives string
	// StackArguments is the value of StackVariable.
	StackArguments string
}

// accessDirectives decide who may use the server, besides those for TLS.
var accessDirectives = []string{
	"requirepass", "user", "aclfile", "acl-pubsub-default", "rename-command", "protected-mode", "bind",
}

// readStackArguments applies those options of StackVariable that restrict access, and warns about the others. The
// official image ignores the variable, so they could move the data or the port of a server that works. Directives that
// the configuration has itself are skipped, as when a shell has expanded the variable into the command line.
func (c *Config) readStackArguments(text string) error {
	args := strings.Fields(text) // Redis Stack's entrypoint splits words, and knows no quotes
	first := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--") })
	if first < 0 {
		return nil
	}
	options, err := splitOptions(args[first:])
	if err != nil {
		return err
	}
	options = slices.DeleteFunc(options, func(words []string) bool { return c.Given(strings.ToLower(words[0])) })
	usesTLS := slices.ContainsFunc(options, func(o []string) bool { return strings.EqualFold(o[0], "tls-port") })
	var skipped []string
	for _, words := range options {
		name, _, _ := strings.Cut(strings.ToLower(words[0]), "=")
		forTLS := usesTLS && (name == "port" || strings.HasPrefix(name, "tls-"))
		if !forTLS && !slices.Contains(accessDirectives, name) {
			skipped = append(skipped, "--"+name)
		} else if err := c.apply(words, 0); err != nil {
			return err
		}
	}
	if skipped != nil {
		c.Warnings = append(c.Warnings, "only the options for access in "+StackVariable+" apply: move "+
			strings.Join(skipped, ", ")+" to the container's command")
	}
	return nil
}
