package access

import (
	"errors"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
)

// Rules copied from Redis or Valkey may name commands that KataKV lacks. They have no effect, but are stored, so that
// a denial applies if a later release adds the command.

// absentCategories are those of Redis's arrays and of its bundled modules.
var absentCategories = []string{
	"@array", "@cms", "@cuckoo", "@tdigest", "@timeseries", "@topk",
}

// errDatabases refuses Valkey's database rules, since ignoring them would grant more than was intended.
var errDatabases = errors.New(
	"per-database permissions are not supported; restrict SELECT instead, as with -select +select|3")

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
