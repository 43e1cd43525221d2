package redisconf

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/textfile"
)

const (
	// maxFileBytes stops the read of a data file or a device that was named by mistake. A stock redis.conf has about
	// 100 KiB.
	maxFileBytes = 16 << 20

	// maxIncludeDepth ends a cycle of include directives.
	maxIncludeDepth = 32
)

var errQuotes = errors.New("unbalanced quotes")

// readArguments applies the command line of redis-server: the configuration file, then standard input if the first or
// last argument is "-", then the --name options. Later sources override earlier ones, as in Redis.
func (c *Config) readArguments(args []string, stdin io.Reader) error {
	fromStdin := false
	switch {
	case len(args) > 0 && args[0] == "-":
		args, fromStdin = args[1:], true
	case len(args) > 0 && !strings.HasPrefix(args[0], "-"):
		if err := c.readFiles(args[0], 0); err != nil {
			return err
		}
		args = args[1:]
	}
	if last := len(args) - 1; last >= 0 && args[last] == "-" {
		args, fromStdin = args[:last], true
	}
	if fromStdin {
		if err := c.read(stdin, "standard input", 0); err != nil {
			return err
		}
	}
	options, err := splitOptions(args)
	if err == nil {
		err = c.applyAll(options)
	}
	if err != nil {
		return fmt.Errorf("command line: %w", err)
	}
	return nil
}

func (c *Config) applyAll(options [][]string) error {
	for _, words := range options {
		if err := c.apply(words, 0); err != nil {
			return err
		}
	}
	return nil
}

// splitOptions turns "--save 60 1 --port 7000" into one list of words for each directive.
func splitOptions(args []string) (options [][]string, _ error) {
	// The argument after a name is a value even if it begins with two dashes, as a password may. Only --save and
	// --sentinel can stand alone.
	needsValue := false
	for _, arg := range args {
		text, isOption := strings.CutPrefix(arg, "--")
		switch {
		case isOption && !needsValue:
			words, ok := splitWords([]byte(text)) // one argument may have the name and its values
			if !ok || len(words) == 0 {
				return nil, fmt.Errorf("option %d has no name, or %w", len(options)+1, errQuotes)
			}
			options = append(options, words)
			needsValue = len(words) == 1 && !strings.EqualFold(text, "save") && !strings.EqualFold(text, "sentinel")
		case len(options) == 0:
			return nil, fmt.Errorf("unexpected argument %.40q: pass one file, then --directive value", arg)
		default:
			last := &options[len(options)-1]
			*last, needsValue = append(*last, arg), false
		}
	}
	return options, nil
}

// readFiles applies a configuration file, or all files that match a glob pattern, in alphabetical order. A pattern may
// match nothing, but a plain path must exist. depth counts the enclosing include directives, to end a cycle.
func (c *Config) readFiles(pattern string, depth int) (err error) {
	if depth > maxIncludeDepth {
		return fmt.Errorf("more than %d nested includes: check whether a file includes itself", maxIncludeDepth)
	}
	paths := []string{c.resolve(pattern)}
	if strings.ContainsAny(pattern, "*?[") {
		if paths, err = globVisible(paths[0]); err != nil {
			return fmt.Errorf("%s: %w", pattern, err)
		}
	}
	for _, path := range paths {
		if err := c.readFile(path, depth); err != nil {
			return err
		}
	}
	return nil
}

// globVisible is [filepath.Glob], except that a wildcard does not match the dot with which a hidden name begins.
func globVisible(pattern string) ([]string, error) {
	paths, err := filepath.Glob(pattern)
	return slices.DeleteFunc(paths, func(path string) bool { return revealsHidden(filepath.Clean(pattern), path) }), err
}

// revealsHidden reports whether a path that matches a pattern has a hidden name where the pattern has none.
func revealsHidden(pattern, path string) bool {
	for filepath.Dir(path) != path {
		if filepath.Base(path)[0] == '.' && filepath.Base(pattern)[0] != '.' {
			return true
		}
		pattern, path = filepath.Dir(pattern), filepath.Dir(path)
	}
	return false
}

// readFile applies the directives in one configuration file. depth counts the enclosing include directives.
func (c *Config) readFile(path string, depth int) error {
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	defer file.Close()
	c.files = append(c.files, path)
	// Docker mounts an empty directory in place of a file that the host lacks, and Redis reads it as an empty file.
	if info, err := file.Stat(); err == nil && info.IsDir() {
		c.warnf("%s is a directory, and is treated as an empty configuration file", path)
		return nil
	}
	return c.read(file, path, depth)
}

func (c *Config) read(in io.Reader, name string, depth int) error {
	return forEachLine(in, name, func(words []string) error { return c.apply(words, depth) })
}

// forEachLine calls use with the words of each line that is neither empty nor a comment.
func forEachLine(in io.Reader, name string, use func(words []string) error) error {
	return forEachRawLine(in, name, func(line []byte) error {
		words, ok := splitWords(line)
		if !ok {
			return errQuotes
		}
		return use(words)
	})
}

// forEachRawLine reads a Redis configuration or ACL file, and calls use with each trimmed line that is neither empty
// nor a comment. It adds name and the line number to errors. An RDB file or a huge file that was named by mistake is
// rejected.
func forEachRawLine(in io.Reader, name string, use func(line []byte) error) error {
	data, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	switch {
	case err != nil:
		return fmt.Errorf("read %s: %w", name, err)
	case bytes.HasPrefix(data, []byte("REDIS0")) || bytes.HasPrefix(data, []byte("VALKEY0")):
		return fmt.Errorf("%s is an RDB file, not a configuration: select it with --dir and --dbfilename", name)
	case len(data) > maxFileBytes:
		return fmt.Errorf("%s is larger than %d MiB, so it is no configuration file", name, maxFileBytes>>20)
	}
	number := 0
	for line := range bytes.Lines(textfile.Decode(data)) {
		number++
		// A file whose lines end in CR alone would be one line, and be ignored entirely if it begins with a comment.
		if line = bytes.Trim(line, " \t\n\v\f\r"); bytes.ContainsRune(line, '\r') {
			return fmt.Errorf("%s, line %d: lines must end with LF or CRLF, not with CR alone", name, number)
		}
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		if err := use(line); err != nil {
			return fmt.Errorf("%s, line %d: %w", name, number, err)
		}
	}
	return nil
}

// IsConfiguration reports whether the first line of a file that is no comment begins with a directive.
func IsConfiguration(data []byte) (is bool) {
	_ = forEachLine(bytes.NewReader(data), "", func(words []string) error {
		is = IsDirective(words[0])
		return io.EOF // ends the loop
	})
	return is
}

// splitWords splits a line by the quoting rules of Redis. ok is false if a quote is not closed.
func splitWords(line []byte) (words []string, ok bool) {
	args, ok := resp.SplitLine(line)
	for _, arg := range args {
		words = append(words, string(arg))
	}
	return words, ok
}
