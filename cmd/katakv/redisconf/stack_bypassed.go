package redisconf

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// readBypassed handles the sources of Redis Stack's entrypoint in a container that has another command. Neither Redis
// Stack nor the official image reads them then, so they must not move the port or the data of a server that works. But
// the command may be new, and must neither open the server nor select older files.
func (c *Config) readBypassed(s *Stack) error {
	options, err := c.stackOptions(s)
	if err == nil {
		// A shell may have expanded the variable into the command.
		options = slices.DeleteFunc(options, func(o []string) bool { return slices.Contains(c.subjects, subjectOf(o)) })
		err = c.applyRestrictions(options)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", optionsVariable, err)
	}
	skipped, err := c.readBypassedFile(s.find(entrypointFile))
	if err != nil {
		return err
	}
	if dir := s.Getenv(dirVariable); dir != "" && filepath.Clean(c.resolve(dir)) != c.Dir {
		c.warnf("%s has no effect, because the container has a command: use --dir", dirVariable)
		skipped = append(skipped, []string{"dir", dir})
	}
	if s.HasData(c.Dir) {
		return nil
	}
	return c.checkSameFiles(append(skipped, options...))
}

// fileDirectives select Redis's data files.
var fileDirectives = []string{"dir", "dbfilename", "appendonly", "appendfilename", "appenddirname"}

// readBypassedFile takes the users from a file that is not the configuration, unless there are others. It returns the
// file's directives that select data files within dir. path may be empty.
func (c *Config) readBypassedFile(path string) (skipped [][]string, _ error) {
	if path == "" || slices.Contains(c.files, path) {
		return nil, nil
	}
	c.warnf("%s is not the configuration, because the container has a command: make it the first argument. "+
		"Only its passwords and users apply, unless there are others", path)
	file, err := defaults()
	if err != nil {
		return nil, err
	}
	file.hasPeers, file.tolerated = c.hasPeers, c.tolerated
	err = file.readFile(path, 0)
	if !c.Accounts.areDefined() {
		if err != nil {
			return nil, err
		}
		c.Accounts = file.Accounts
	}
	for _, name := range fileDirectives {
		if name != "dir" && file.Given(name) { // the entrypoint overrides dir
			skipped = append(skipped, []string{name, file.given[name]})
		}
	}
	return skipped, nil
}

// checkSameFiles fails if the skipped directives would select other data files, and those exist. Only the operator
// knows which ones Redis has written last.
func (c *Config) checkSameFiles(skipped [][]string) error {
	other := *c
	other.given = maps.Clone(c.given)
	var options []string
	for _, words := range skipped {
		if name := subjectOf(words); !slices.Contains(fileDirectives, name) || c.Given(name) {
			continue
		}
		if err := other.apply(words, 0); err == nil { // Redis has not started with an invalid one
			options = append(options, "--"+strings.Join(words, " "))
		}
	}
	if options == nil {
		return nil
	}
	paths := dataPaths(other.Files())
	if paths == nil || slices.Equal(paths, dataPaths(c.Files())) {
		return nil
	}
	return fmt.Errorf("%s would not be loaded, because the container has a command, which bypasses %s, %s and %s. "+
		"If Redis has used that data, add '%s' to the command. Otherwise remove those settings",
		strings.Join(paths, ", "), entrypointFile, dirVariable, optionsVariable, strings.Join(options, " "))
}

// dataPaths returns the files that Redis would load, or nil if they cannot be opened.
func dataPaths(settings redisfiles.Settings) []string {
	files, err := redisfiles.Choose(settings)
	if err != nil {
		return nil
	}
	defer files.Close()
	return files.Paths()
}

func (c *Config) warnOfModuleVariables(s *Stack) {
	for _, variable := range moduleVariables {
		if s.Getenv(variable.name) != "" {
			c.warnf("%s has no effect, because the container has a command: use --loadmodule", variable.name)
		}
	}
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

// applyRestrictions applies the options that restrict access, and warns about the others.
func (c *Config) applyRestrictions(options [][]string) error {
	usesTLS := slices.ContainsFunc(options, func(o []string) bool { return strings.EqualFold(o[0], "tls-port") })
	hasPassword := c.Accounts.Password != ""
	var skipped []string
	for _, words := range options {
		name, _, _ := strings.Cut(strings.ToLower(words[0]), "=")
		forTLS := usesTLS && (name == "port" || strings.HasPrefix(name, "tls-"))
		restricts := forTLS || slices.Contains(accessDirectives, name)
		mayDropPassword := hasPassword && (name == "aclfile" || subjectOf(words) == "user "+katakv.DefaultUser)
		if !restricts || mayDropPassword {
			skipped = append(skipped, "--"+name)
		} else if err := c.apply(words, 0); err != nil {
			return err
		}
	}
	if skipped != nil {
		c.warnf("the container has a command, so only the options for access in %s apply: move %s to the command",
			optionsVariable, strings.Join(skipped, ", "))
	}
	return nil
}
