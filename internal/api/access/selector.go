package access

import (
	"bytes"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// selector is one set of ACL rules, as in Redis: the commands, key patterns and pub/sub channels that it allows. A user
// has one or more.
type selector struct {
	commands    commands
	allKeys     bool
	keys        []pattern
	allChannels bool
	channels    []string
}

// pattern allows the use of matching keys.
type pattern struct {
	text  []byte
	needs command.Needs // what the keys may be used for
	// isPrefix says that text is a prefix followed by a star. Most patterns are, and this is faster to match.
	isPrefix bool
}

func newPattern(text string, needs command.Needs) pattern {
	return pattern{[]byte(text), needs, strings.IndexAny(text, `*?[\`) == len(text)-1 && strings.HasSuffix(text, "*")}
}

// matches reports whether the key matches the pattern.
func (p *pattern) matches(key []byte) bool {
	if p.isPrefix {
		return bytes.HasPrefix(key, p.text[:len(p.text)-1])
	}
	return syntax.Matches(p.text, key)
}

const readAndWrite = command.NeedsRead | command.NeedsWrite

func newSelector() selector {
	s := selector{}
	s.commands.reset(false)
	return s
}

func (s *selector) clone() selector {
	next := *s
	next.commands = s.commands.clone()
	next.keys, next.channels = slices.Clone(s.keys), slices.Clone(s.channels)
	return next
}

// apply applies one non-empty rule of ACL SETUSER that concerns commands, keys or channels. Valkey's per-database
// restrictions are rejected, because ignoring them would grant more than was intended.
func (s *selector) apply(rule string) error {
	switch strings.ToLower(rule) {
	case "allkeys", "~*":
		s.allKeys, s.keys = true, nil
	case "resetkeys":
		s.allKeys, s.keys = false, nil
	case "allchannels", "&*":
		s.allChannels, s.channels = true, nil
	case "resetchannels":
		s.allChannels, s.channels = false, nil
	case "allcommands":
		s.commands.reset(true)
	case "nocommands":
		s.commands.reset(false)
	case "alldbs": // Valkey's default
	case "resetdbs":
		return errDatabases
	default:
		if strings.HasPrefix(strings.ToLower(rule), "db=") {
			return errDatabases
		}
		switch rule[0] {
		case '+', '-':
			return s.commands.apply(strings.ToLower(rule))
		case '~', '%':
			return s.addKeys(rule)
		case '&':
			return s.addChannel(rule[1:])
		}
		return errSyntax
	}
	return nil
}

// addKeys applies an ACL key rule: ~pattern or %RW~pattern for reading and writing, %R~pattern or %W~pattern for only
// one of them. A repeated pattern adds to the permissions that it already has. Patterns cannot contain white space,
// which separates the rules in their stored form.
func (s *selector) addKeys(rule string) error {
	if s.allKeys {
		return errAfterAllKeys
	}
	kinds, text, _ := strings.Cut(rule, "~")
	needs := readAndWrite
	if rule[0] == '%' {
		needs = 0
		for _, kind := range strings.ToUpper(kinds[1:]) {
			need := map[rune]command.Needs{'R': command.NeedsRead, 'W': command.NeedsWrite}[kind]
			if need == 0 || needs&need != 0 {
				return errSyntax
			}
			needs |= need
		}
		if needs == 0 || !strings.Contains(rule, "~") {
			return errSyntax
		}
	}
	if hasSpaces(text) {
		return errSyntax
	}
	for i := range s.keys {
		if string(s.keys[i].text) == text {
			s.keys[i].needs |= needs
			return nil
		}
	}
	s.keys = append(s.keys, newPattern(text, needs))
	return nil
}

// addChannel applies the ACL rule &pattern, which allows the matching pub/sub channels. As in Redis, it is an error
// after allchannels. The pattern cannot contain white space, which separates the rules in their stored form.
func (s *selector) addChannel(text string) error {
	if s.allChannels {
		return errAfterAllChannels
	}
	if hasSpaces(text) {
		return errSyntax
	}
	if !slices.Contains(s.channels, text) {
		s.channels = append(s.channels, text)
	}
	return nil
}

// hasSpaces reports whether the text contains a separator of rules.
func hasSpaces(text string) bool { return strings.ContainsAny(text, " \t\n\v\f\r\x00") }

// fullKeyAccess reports whether all commands are allowed on all keys.
func (s *selector) fullKeyAccess() bool { return s.allKeys && s.commands.allowsAll() }

// readsAll reports whether one rule allows reading all keys.
func (s *selector) readsAll() bool {
	return s.allKeys || slices.ContainsFunc(s.keys, func(p pattern) bool {
		return string(p.text) == "*" && p.needs&command.NeedsRead != 0
	})
}

// allowsKey reports whether a single ACL key pattern both matches the key and grants all the permissions in needs
// (read, write).
func (s *selector) allowsKey(key []byte, needs command.Needs) bool {
	if s.allKeys {
		return true
	}
	for i := range s.keys {
		if p := &s.keys[i]; p.needs&needs == needs && p.matches(key) {
			return true
		}
	}
	return false
}

// keyRules returns the selector's key patterns as ACL rules, separated by spaces, for ACL LIST and the cluster map.
// Applying them again must yield the same patterns.
func (s *selector) keyRules() string {
	if s.allKeys {
		return "~*"
	}
	var words []string
	for _, p := range s.keys {
		kind := "~"
		switch {
		case p.needs == command.NeedsRead:
			kind = "%R~"
		case p.needs == command.NeedsWrite:
			kind = "%W~"
		case string(p.text) == "*": // not ~*: that means allkeys, after which no pattern can be added
			kind = "%RW~"
		}
		words = append(words, kind+string(p.text))
	}
	return strings.Join(words, " ")
}

// channelRules returns the selector's pub/sub channel patterns as ACL rules, separated by spaces, for ACL LIST, ACL
// GETUSER and the cluster map.
func (s *selector) channelRules() string {
	if s.allChannels {
		return "&*"
	}
	words := make([]string, len(s.channels))
	for i, text := range s.channels {
		words[i] = "&" + text
	}
	return strings.Join(words, " ")
}

// String returns rules that make an equal selector.
func (s *selector) String() string {
	channels := s.channelRules()
	if !s.allChannels {
		channels = strings.TrimSpace("resetchannels " + channels)
	}
	return strings.TrimSpace(s.keyRules() + " " + channels + " " + s.commands.String())
}

// compile parses an ACL selector that [selector.String] has stored in the cluster map, perhaps on a node of another
// release. An unknown rule is skipped if it begins with "+", or denies a single command. Any other unknown rule might
// deny commands that this node has, so all commands allowed so far are revoked.
func compile(rules []byte) selector {
	s := newSelector()
	for rule := range bytes.FieldsFuncSeq(rules, func(r rune) bool { return r == ' ' }) {
		if s.apply(string(rule)) != nil && !bytes.HasPrefix(rule, []byte("+")) && !deniesOneCommand(rule) {
			s.commands.reset(false) // an unknown rule that forbids something: allow nothing
		}
	}
	return s
}

// deniesOneCommand reports whether the rule forbids a single command. If this node does not know the command, nobody
// can run it anyway.
func deniesOneCommand(rule []byte) bool {
	return rule[0] == '-' && !bytes.HasPrefix(rule, []byte("-@"))
}
