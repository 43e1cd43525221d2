package redisconf

import (
	"slices"
	"strings"
)

// StackVariable is where users of the image Redis Stack put the options of its server.
const StackVariable = "REDIS_ARGS"

// Environment has the variables that affect a configuration.
type Environment struct {
	// HasPeers is set if the server has a peer list.
	HasPeers bool
	// IgnoreDirectives names unknown directives that do not stop the start, separated by commas or spaces.
	IgnoreDirectives string
	// StackArguments is the value of StackVariable.
	StackArguments string
}

// accessDirectives decide who may use the server, besides those for TLS.
var accessDirectives = []string{
	"requirepass", "user", "aclfile", "acl-pubsub-default", "rename-command", "protected-mode", "bind",
}

// subjectOf returns what a directive sets: its name, with that of the user or command if it may be given for several.
func subjectOf(words []string) string {
	switch name := strings.ToLower(words[0]); {
	case len(words) > 1 && name == "user":
		return name + " " + words[1]
	case len(words) > 1 && name == "rename-command":
		return name + " " + strings.ToLower(words[1])
	default:
		return name
	}
}

// readStackArguments applies those options of StackVariable that restrict access, and warns about the others. The
// official image ignores the variable, so they could move the data or the port of a server that works. Directives that
// the configuration has itself are skipped, as when a shell has expanded the variable into the command line.
func (c *Config) readStackArguments(text string) error {
	args := strings.Fields(text) // Redis Stack's entrypoint splits words, and knows no quotes
	var skipped []string
	for ; len(args) > 0 && !strings.HasPrefix(args[0], "--"); args = args[1:] {
		skipped = []string{"its configuration file"}
	}
	options, err := splitOptions(args)
	if err != nil {
		return err
	}
	options = slices.DeleteFunc(options, func(o []string) bool { return slices.Contains(c.subjects, subjectOf(o)) })
	usesTLS := slices.ContainsFunc(options, func(o []string) bool { return strings.EqualFold(o[0], "tls-port") })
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
