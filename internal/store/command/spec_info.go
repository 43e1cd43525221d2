package command

import (
	"slices"
	"strings"
)

// infoFlags are the flags of COMMAND INFO in Redis's order. Clients route commands by them, so they must match Redis
// even where KataKV itself has no use for a flag.
var infoFlags = []struct {
	name   string
	derive func(*Spec) bool // nil if only [Spec.Info] sets the flag
}{
	{"write", hasFlag(SpecWrite)},
	{"readonly", hasFlag(SpecReadOnly)},
	{"denyoom", hasFlag(SpecDenyOOM)},
	{"module", func(s *Spec) bool { return s.Module() != "" }},
	{"admin", hasFlag(SpecAdmin)},
	{"pubsub", func(s *Spec) bool { return s.Group == GroupPubSub }},
	{"noscript", nil},
	{"blocking", (*Spec).MayWait},
	{"loading", hasFlag(SpecLoading)},
	{"stale", hasFlag(SpecStale)},
	{"skip_monitor", nil},
	{"skip_slowlog", nil},
	{"asking", nil},
	{"fast", hasFlag(SpecFast)},
	{"no_auth", hasFlag(SpecNoAuth)},
	{"no_mandatory_keys", nil},
	{"no_async_loading", nil},
	{"no_multi", hasFlag(SpecNoMulti)},
	{"movablekeys", (*Spec).Movable},
	{"allow_busy", nil},
}

func hasFlag(flag SpecFlags) func(*Spec) bool {
	return func(s *Spec) bool { return s.Flags.Has(flag) }
}

// InfoFlags returns the flags that COMMAND INFO reports, which must match those of Redis. Each is derived from the row,
// and then corrected by [Spec.Info]. A container such as CLUSTER has none: its subcommands have their own.
func (s *Spec) InfoFlags() (flags []string) {
	if s.Container() && !s.Flags.Has(SpecOpaque) {
		return nil
	}
	info := strings.Fields(s.Info)
	if s.parent != nil && !s.parent.Flags.Has(SpecOpaque) && s.Name != "help" {
		info = append(info, strings.Fields(s.parent.Info)...)
	}
	for _, f := range infoFlags {
		if f.derive != nil && f.derive(s) && !slices.Contains(info, "-"+f.name) || slices.Contains(info, f.name) {
			flags = append(flags, f.name)
		}
	}
	return flags
}

// RoutingRange returns the positions of the arguments by which cluster clients route the command: its keys or its
// shard channels.
func (s *Spec) RoutingRange() (first, last, step int) {
	switch {
	case s.Flags.Has(SpecShardChannels | SpecPublishes):
		return 1, 1, 1
	case s.Flags.Has(SpecShardChannels):
		return 1, -1, 1
	}
	return s.FirstKey, s.LastKey, s.Step
}

// KeyAccessOf is like [Spec.KeyAccess], but resolves the flags that depend on the arguments, which must have passed
// [Spec.CheckArity].
func (s *Spec) KeyAccessOf(args [][]byte) (first, others []string) {
	if s.VariableAccess == nil {
		return s.KeyAccess()
	}
	return strings.Fields(s.VariableAccess(args)), nil
}
