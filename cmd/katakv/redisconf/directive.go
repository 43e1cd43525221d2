package redisconf

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// class says how KataKV treats a directive.
type class uint8

const (
	honored     class = iota // it has the same effect as in Redis
	irrelevant               // it tunes something that KataKV does not have
	unsupported              // it fails the start, unless its value is harmless
)

// directive is a row of the table: one or more directives that are treated alike.
type directive struct {
	// names are separated by spaces. A name that ends in * stands for all with that prefix.
	names string
	class class
	value accessor // of an honored directive
	// harmless reports whether the arguments of an unsupported directive ask for nothing that KataKV lacks.
	harmless func(args []string) bool
	// note is for the manual. For an unsupported directive it is also the error, and names the alternative.
	note string
}

// accessor connects a directive to a [Config].
type accessor struct {
	set setter
	// get returns the value for CONFIG GET. It is set if only a restart changes the value.
	get func(*Config) string
}

// ignores reports whether the directive is accepted without any effect.
func (d *directive) ignores(args []string) bool {
	return d.class == irrelevant || d.harmless != nil && d.harmless(args)
}

// index finds the rows of the table by name, and by the prefix of a name that ends in *.
var index = func() map[string]*directive {
	rows := map[string]*directive{}
	for i := range table {
		for name := range strings.FieldsSeq(table[i].names) {
			rows[name] = &table[i]
		}
	}
	return rows
}()

// lookup returns the table's row for a lower-case directive name, or nil. A name without its own row matches a wildcard
// row by its prefix up to the first dash or dot, as a module's "search-timeout" matches "search-*".
func lookup(name string) *directive {
	if row := index[name]; row != nil {
		return row
	}
	if end := strings.IndexAny(name, "-."); end >= 0 {
		return index[name[:end+1]+"*"]
	}
	return nil
}

// IsDirective reports whether Redis or Valkey has a directive of this name.
func IsDirective(name string) bool { return lookup(strings.ToLower(name)) != nil }

// Names returns the names of all directives, sorted.
func Names() []string { return slices.Sorted(maps.Keys(index)) }

// UnknownError reports a name that is no directive.
type UnknownError struct{ Name string }

func (e *UnknownError) Error() string { return fmt.Sprintf("unknown directive %.60q", e.Name) }

var errArguments = errors.New("wrong number of arguments")

// apply applies one directive of Redis's configuration, given as its name and arguments. An honored directive sets
// fields of c, and an irrelevant one is listed in c.Ignored. An unsupported one is an error unless its value is
// harmless. So is an unknown one, since it might restrict access. depth counts the enclosing include directives.
func (c *Config) apply(words []string, depth int) (err error) {
	name, args := strings.ToLower(words[0]), words[1:]
	row := lookup(name)
	switch before, _, hasEquals := strings.Cut(name, "="); {
	case hasEquals: // the text after it may be a password
		return fmt.Errorf("%.60s: separate a directive from its value with a space, not with =", before)
	case row == nil && slices.Contains(c.tolerated, name), row != nil && row.ignores(args):
		c.Ignored = append(c.Ignored, name)
	case row == nil:
		return &UnknownError{name}
	case name == "include" && len(args) == 1:
		return c.readFiles(args[0], depth+1)
	case name == "include":
		err = errArguments
	case row.class == honored:
		err = row.value.set(c, name, args)
	default:
		return fmt.Errorf("%s is not supported: %s", name, row.note)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	c.subjects = append(c.subjects, subjectOf(words))
	c.given[name] = strings.Join(args, " ")
	return nil
}
