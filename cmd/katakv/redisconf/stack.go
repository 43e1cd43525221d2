package redisconf

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Redis Stack starts its server through one of two scripts. Each passes these sources, and a later one overrides an
// earlier one:
//
//	/entrypoint.sh, the image's command    redis-stack-server [FILE] [OPTIONS]
//	/redis-stack.conf                      FILE, or /opt/redis-stack/etc/redis-stack.conf
//	--dir $REDIS_DATA_DIR, or /data        --dir /var/lib/redis-stack
//	--protected-mode no --daemonize no     the same
//	--loadmodule with $REDISEARCH_ARGS...  the same
//	$REDIS_ARGS                            OPTIONS
//
// The scripts split variables and options into words, and know no quotes.
const (
	entrypointFile, entrypointDir = "/redis-stack.conf", "/data"
	launcherFile, launcherDir     = "/opt/redis-stack/etc/redis-stack.conf", "/var/lib/redis-stack"

	optionsVariable, dirVariable = "REDIS_ARGS", "REDIS_DATA_DIR"
)

// moduleVariables have the arguments of Redis Stack's modules.
var moduleVariables = []struct{ name, file string }{
	{"REDISEARCH_ARGS", "redisearch.so"},
	{"REDISGRAPH_ARGS", "redisgraph.so"},
	{"REDISTIMESERIES_ARGS", "redistimeseries.so"},
	{"REDISJSON_ARGS", "rejson.so"},
	{"REDISBLOOM_ARGS", "redisbloom.so"},
	{"REDISGEARS_ARGS", "redisgears.so"},
}

// Stack gives access to the files and variables of a service that was written for Redis Stack or Bitnami.
type Stack struct {
	// IsLauncher is set if the program runs as redis-stack-server.
	IsLauncher bool
	Getenv     func(name string) string
	// HasData reports whether KataKV has its own data in a dir of Redis.
	HasData func(dir string) bool

	root string // precedes the fixed paths in tests
}

// find returns the path of one of Redis Stack's files or directories, or "" if it is known to be absent.
func (s *Stack) find(path string) string {
	if _, err := os.Lstat(s.root + path); errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return s.root + path
}

// isConfigured reports whether the service has anything that Redis Stack's entrypoint reads.
func (s *Stack) isConfigured() bool {
	values := s.find(entrypointFile) + s.Getenv(optionsVariable) + s.Getenv(dirVariable)
	for _, variable := range moduleVariables {
		values += s.Getenv(variable.name)
	}
	return values != ""
}

// readSources applies the arguments, together with the files and variables that Redis Stack would read for them.
func (c *Config) readSources(args []string, stdin io.Reader, s *Stack) (err error) {
	switch {
	case s == nil:
		return c.readArguments(args, stdin)
	case s.IsLauncher:
		err = c.readAsLauncher(args, s)
	case len(args) == 0 && s.isConfigured():
		return c.readAsEntrypoint(s)
	default:
		err = c.readArguments(args, stdin)
		c.warnOfModuleVariables(s)
	}
	if err != nil {
		return err
	}
	return c.readBypassed(s)
}

// readAsEntrypoint applies the sources of Redis Stack's /entrypoint.sh.
func (c *Config) readAsEntrypoint(s *Stack) error {
	workDir := c.Dir
	dir := filepath.Clean(c.resolve(cmp.Or(s.Getenv(dirVariable), s.root+entrypointDir)))
	if err := c.readStackDefaults(s.find(entrypointFile), dir, s); err != nil {
		return err
	}
	options, err := c.stackOptions(s)
	if err == nil {
		err = c.applyAll(options)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", optionsVariable, err)
	}
	// Release 0.8.0 has ignored both variables. Following them now would serve Redis's files from before the swap.
	if s.HasData(workDir) && !s.HasData(c.Dir) {
		c.warnf("the data stays in %s, where KataKV has created it, and %s is not used: move the data, or remove "+
			"that directory from %s and %s", workDir, c.Dir, dirVariable, optionsVariable)
		c.Dir = workDir
	}
	if _, err := os.Stat(c.Dir); c.Dir == dir && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %s is not an existing directory", dirVariable, dir)
	}
	return nil
}

// readAsLauncher applies the sources of redis-stack-server.
func (c *Config) readAsLauncher(args []string, s *Stack) error {
	file := s.find(launcherFile)
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		file, args = args[0], args[1:]
	}
	// Unless launcherDir is mounted, its data was lost with the previous container. New data belongs into a volume.
	dir := c.resolve(cmp.Or(s.find(launcherDir), s.Getenv(dirVariable), c.Dir))
	if err := c.readStackDefaults(file, dir, s); err != nil {
		return err
	}
	options, err := splitOptions(resplit(args))
	if err == nil {
		err = c.applyAll(options)
	}
	if err != nil {
		return fmt.Errorf("command line: %w", err)
	}
	namesDir := slices.ContainsFunc(options, func(words []string) bool { return subjectOf(words) == "dir" })
	if !namesDir && s.find(launcherDir) == "" {
		c.warnf("redis-stack-server keeps its data in %s, which is not mounted, so %s is used. Files of Redis in it "+
			"may be older than the data that Redis Stack had. To confirm the directory, add '--dir %[2]s'",
			launcherDir, dir)
	}
	return nil
}

// resplit divides arguments at spaces. Unlike a shell, it keeps the empty ones.
func resplit(args []string) (words []string) {
	for _, arg := range args {
		if arg == "" {
			words = append(words, arg)
		}
		words = append(words, strings.Fields(arg)...)
	}
	return words
}

// readStackDefaults applies what both scripts put before the user's options. file may be empty.
func (c *Config) readStackDefaults(file, dir string, s *Stack) error {
	if file != "" {
		if err := c.readFiles(file, 0); err != nil {
			return err
		}
	}
	for _, fixed := range [][]string{{"dir", dir}, {"protected-mode", "no"}, {"daemonize", "no"}} {
		name, value := fixed[0], fixed[1]
		if c.Given(name) && !strings.EqualFold(c.given[name], value) {
			c.warnf("as in Redis Stack, %s in %s has no effect: pass it as an option", name, file)
		}
		if err := c.apply(fixed, 0); err != nil {
			return err
		}
	}
	for _, variable := range moduleVariables {
		words := strings.Fields(s.Getenv(variable.name))
		if len(words) == 0 {
			continue
		}
		options, err := splitOptions(append([]string{"--loadmodule", variable.file}, words...))
		if err == nil {
			err = c.applyAll(options)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", variable.name, err)
		}
	}
	return nil
}

// stackOptions returns the directives in optionsVariable. Redis Stack passes words before the first option to a module.
func (c *Config) stackOptions(s *Stack) ([][]string, error) {
	words := strings.Fields(s.Getenv(optionsVariable))
	first := slices.IndexFunc(append(words, "--"), func(word string) bool { return strings.HasPrefix(word, "--") })
	if first > 0 { // they are not shown, because they may have a password
		c.warnf("as in Redis Stack, the words before the first --option in %s have no effect", optionsVariable)
	}
	return splitOptions(words[first:])
}
