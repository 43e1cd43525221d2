package access

import (
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
)

// Categories are Redis's command categories, in its order. Some have no commands here.
// Those of further data types and of search follow.
var Categories = withFamilies(
	"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap", "hyperloglog", "geo",
	"stream", "pubsub",
	"admin", "fast", "slow", "blocking", "dangerous", "connection", "transaction", "scripting",
)

// withFamilies returns the ACL categories in names, followed by those of the command families that names lacks, without
// their "@".
func withFamilies(names ...string) []string {
	for _, category := range command.FamilyCategories() {
		if name := category[1:]; !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// byCategory holds the commands and subcommands of each category.
var byCategory = func() map[string][]*command.Spec {
	m := make(map[string][]*command.Spec, len(Categories))
	for _, s := range command.All() {
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			for _, category := range s.Categories() {
				name := strings.TrimPrefix(category, "@")
				m[name] = append(m[name], s)
			}
		}
	}
	return m
}()

// CategoryCommands returns the commands of a category, sorted. The name may be in any case. The slice is read-only.
func CategoryCommands(category string) (specs []*command.Spec, ok bool) {
	name := strings.ToLower(category)
	return byCategory[name], slices.Contains(Categories, name)
}

// lookup returns the command with this full name, such as "get" or "config|get" in any case, or nil.
func lookup(name string) *command.Spec {
	container, sub, divided := strings.Cut(name, "|")
	spec, ok := command.Lookup([]byte(container))
	if ok && divided {
		spec, ok = spec.Subcommand([]byte(sub))
	}
	if !ok {
		return nil
	}
	return spec
}
