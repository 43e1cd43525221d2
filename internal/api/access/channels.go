package access

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// channelsOf returns the arguments of a command that are pub/sub channels and need an ACL check, and whether they are
// patterns. As in Redis, unsubscribing and subcommands, such as those of PUBSUB, need no channel permission.
func channelsOf(spec *command.Spec, args [][]byte) (names [][]byte, patterns bool) {
	switch {
	case len(args) < 2:
	case spec.Flags.Has(command.SpecPublishes):
		return args[1:2], false
	case spec.Flags.Has(command.SpecSubscribes):
		return args[1:], spec.Flags.Has(command.SpecPatterns)
	}
	return nil, false
}

// allowsChannel reports whether a channel may be used. A pattern is allowed only if a rule has exactly the same text.
func (s *selector) allowsChannel(name []byte, isPattern bool) bool {
	return s.allChannels || slices.ContainsFunc(s.channels, func(text string) bool {
		return text == string(name) || !isPattern && syntax.Matches([]byte(text), name)
	})
}

// MaySubscribe reports whether the user may subscribe to a channel, or to a pattern of channels.
func (u *User) MaySubscribe(name []byte, isPattern bool) bool {
	return slices.ContainsFunc(u.selectors, func(s selector) bool { return s.allowsChannel(name, isPattern) })
}
