package access

import (
	"errors"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
)

// Rules copied from Redis or Valkey may name commands that KataKV lacks. They have no effect, but are stored, so that
// a denial applies if a later release adds the command.

// absentCategories are those of Redis's arrays and of its bundled modules.
var absentCategories = []string{
	"@array", "@cms", "@cuckoo", "@tdigest", "@timeseries", "@topk",
}

// errDatabases refuses Valkey's database rules, since ignoring them would grant more than was intended.
var errDatabases = errors.New("per-database permissions are not supported; restrict the user with key patterns")

// isAbsent reports whether a lower-case name in an ACL rule is a command, subcommand or @category that Redis or Valkey
// has and KataKV lacks. Such rules are accepted without effect, so that ACLs copied from Redis still load, while
// misspelled names are rejected.
func isAbsent(name string) bool {
	container, _, _ := strings.Cut(name, "|")
	if hasSpaces(name) || lookup(container) != nil {
		return false
	}
	return slices.Contains(absentCategories, name) || command.KnownElsewhere(container)
}

// CheckFeatureLevel returns an error if the user has an ACL rule that older nodes in a cluster at this feature level
// would misread. Those nodes deny all commands to a user who is denied a category that they do not know.
func (u *User) CheckFeatureLevel(level katakv.FeatureLevel) *katakv.Error {
	if level >= feature.AbsentCategories {
		return nil
	}
	for i := range u.selectors {
		for _, rule := range u.selectors[i].commands.rules {
			ofModule := rule == "-@json" || rule == "-@search" || rule == "-@bloom"
			if ofModule || rule[0] == '-' && slices.Contains(absentCategories, rule[1:]) {
				return katakv.Errorf(katakv.CodeUnsupported, "the rule %s needs feature level %d: "+
					"omit it, or finish upgrading the cluster", rule, feature.AbsentCategories)
			}
		}
	}
	return nil
}
