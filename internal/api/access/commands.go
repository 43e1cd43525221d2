package access

import (
	"errors"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
)

// Errors in rules, in Redis's words.
//
//nolint:staticcheck // Redis's words
var (
	errUnknown      = errors.New("Unknown command or category name in ACL")
	errSyntax       = errors.New("Syntax error")
	errSubcommand   = errors.New("Allowing first-arg of a subcommand is not supported")
	errAfterAllKeys = errors.New("Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid " +
		"and does not have any effect. Try 'resetkeys' to start with an empty list of patterns")
	errAfterAllChannels = errors.New("Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid " +
		"and does not have any effect. Try 'resetchannels' to start with an empty list of channels")
)

// commands is the set of commands that a selector allows.
type commands struct {
	// base says whether all commands were allowed before the rules, or none. rules are those applied since, such as
	// "+get" and "-@write".
	base  bool
	rules []string
	// allowed has a bit for each command, by its id.
	allowed []uint64
	// firstArgs has commands that are allowed only with one of these first arguments.
	firstArgs map[*command.Spec][]string
}

func (c *commands) has(s *command.Spec) bool { return c.allowed[s.ID()/64]&(1<<(s.ID()%64)) != 0 }

// allowsAll reports whether the ACL rules allow every command, including those that only other releases know. The
// bitmap covers only this release's commands, so the rules must also begin with +@all (base).
func (c *commands) allowsAll() bool {
	for id := range command.Count() {
		if c.allowed[id/64]&(1<<(id%64)) == 0 {
			return false
		}
	}
	return c.base
}

// reset allows all commands or none, and removes all rules.
func (c *commands) reset(all bool) {
	c.base, c.rules, c.firstArgs = all, nil, make(map[*command.Spec][]string)
	c.allowed = make([]uint64, command.Count()/64+1)
	if all {
		for i := range c.allowed {
			c.allowed[i] = ^uint64(0)
		}
	}
}

// set allows or denies a command and its subcommands in the ACL bitmap. It discards earlier rules that allowed the
// command only with certain first arguments.
func (c *commands) set(s *command.Spec, allow bool) {
	delete(c.firstArgs, s)
	for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
		if allow {
			c.allowed[s.ID()/64] |= 1 << (s.ID() % 64)
		} else {
			c.allowed[s.ID()/64] &^= 1 << (s.ID() % 64)
		}
	}
}

// apply applies a lower-case ACL rule that allows (+) or denies (-) a command, a subcommand or an @category. It updates
// the bitmap that checks use, and the list of rules that is stored and shown by ACL LIST.
func (c *commands) apply(rule string) error {
	allow, name := rule[0] == '+', rule[1:]
	if strings.Contains(name, "|") && hasSpaces(name) { // rules are stored and listed with spaces between them
		return errSyntax
	}
	if name == "@all" {
		c.reset(allow)
		return nil
	}
	if category, ok := strings.CutPrefix(name, "@"); ok {
		specs, known := CategoryCommands(category)
		if !known && !isAbsent(name) {
			return errUnknown
		}
		for _, s := range specs {
			c.set(s, allow)
		}
	} else if err := c.setNamed(name, allow); err != nil {
		return err
	}
	// The new rule replaces older ones for the same commands.
	c.rules = slices.DeleteFunc(c.rules, func(old string) bool {
		return old[1:] == name || strings.HasPrefix(old[1:], name+"|")
	})
	c.rules = append(c.rules, rule)
	return nil
}

// setNamed applies an ACL rule that names a command ("get"), a subcommand ("config|get"), or a command with a first
// argument ("select|1"). As in Redis, the last form can only allow, and only for a command without subcommands.
// SENTINEL and the Redis commands that KataKV lacks are accepted, but have no bit to set.
func (c *commands) setNamed(name string, allow bool) error {
	if isSentinel(name) {
		return nil // see allowsSentinel
	}
	if isAbsent(name) {
		return nil
	}
	last := strings.LastIndexByte(name, '|')
	if spec := lookup(name); spec != nil && (last < 0 || !allow) {
		c.set(spec, allow)
		return nil
	}
	if last < 0 || !allow {
		return errUnknown
	}
	spec, argument := lookup(name[:last]), name[last+1:]
	switch {
	case spec == nil:
		return errUnknown
	case spec.Parent() != nil:
		return errSubcommand
	case argument == "":
		return errSyntax
	case len(spec.Subcommands) > 0:
		sub := lookup(name)
		if sub == nil {
			return errUnknown
		}
		c.set(sub, true)
	default:
		c.firstArgs[spec] = append(c.firstArgs[spec], argument)
	}
	return nil
}

// allows reports whether the ACL rules allow a command, either entirely or with this first argument, as in "+select|1".
// Commands that work before authentication, such as AUTH, are always allowed. Keys and channels are not checked.
func (c *commands) allows(s *command.Spec, args [][]byte) bool {
	if s.Flags.Has(command.SpecNoAuth) || c.has(s) {
		return true
	}
	for _, first := range c.firstArgs[s] {
		if len(args) > 1 && strings.EqualFold(first, string(args[1])) {
			return true
		}
	}
	return false
}

// String returns the rules that lead to this set.
func (c *commands) String() string {
	base := "-@all"
	if c.base {
		base = "+@all"
	}
	return strings.Join(append([]string{base}, c.rules...), " ")
}

// clone returns a copy that can be changed.
func (c *commands) clone() commands {
	next := *c
	next.rules, next.allowed = slices.Clone(c.rules), slices.Clone(c.allowed)
	next.firstArgs = make(map[*command.Spec][]string, len(c.firstArgs))
	for s, arguments := range c.firstArgs {
		next.firstArgs[s] = slices.Clone(arguments)
	}
	return next
}
