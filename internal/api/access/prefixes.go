package access

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// CheckPrefixes is [User.Check] for a command that names no keys, but uses all keys with one of the prefixes, as a
// search does. A single ACL selector must allow the command, and grant needs (read, write) on every key with any of the
// prefixes. As in Redis, permissions of different selectors do not combine.
func (u *User) CheckPrefixes(spec *command.Spec, args [][]byte, prefixes []string, needs command.Needs) Decision {
	denial := Decision{Reason: DeniedCommand, Object: spec.FullName()}
	for i := range u.selectors {
		s := &u.selectors[i]
		if !s.commands.allows(spec, args) {
			continue
		}
		at := slices.IndexFunc(prefixes, func(prefix string) bool { return !s.allowsPrefix([]byte(prefix), needs) })
		if at < 0 {
			return Decision{}
		}
		denial = Decision{Reason: DeniedKey, Object: prefixes[at] + "*"}
	}
	return denial
}

// checkRangeDeletion decides whether a selector that allows DEL also allows it for a range of keys with a prefix. The
// user must be able to list and delete every key that the range could have. So no deletion skips or stops at a key, and
// its result reveals nothing new.
func (s *selector) checkRangeDeletion(prefix []byte) Decision {
	for _, spec := range []*command.Spec{scan, get} {
		if !s.commands.allows(spec, nil) {
			return Decision{Reason: DeniedCommand, Object: spec.FullName()}
		}
	}
	if !s.allowsPrefix(prefix, command.NeedsRead|command.NeedsWrite) {
		return Decision{Reason: DeniedKey, Object: string(prefix) + "*"}
	}
	return Decision{}
}

// allowsPrefix reports whether a pattern matches every key with the prefix.
func (s *selector) allowsPrefix(prefix []byte, needs command.Needs) bool {
	return s.allKeys || slices.ContainsFunc(s.keys, func(p pattern) bool {
		return p.needs&needs == needs && syntax.MatchesAllWith(p.text, prefix)
	})
}
