package command

import (
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// register adds commands that clients can use to the table. A row stands directly above the function that executes the
// command. The name of a subcommand follows that of its container, as in "object|encoding".
//
//	var _ = register(&Spec{Name: "get", ..., Exec: get})
//
// A command that says nothing about its keys has one: the first argument after its name.
func register(specs ...*Spec) struct{} {
	registered = append(registered, specs...)
	return struct{}{}
}

// registerForNodes adds commands that only nodes send, to each other.
func registerForNodes(specs ...*Spec) struct{} {
	registeredForNodes = append(registeredForNodes, specs...)
	return struct{}{}
}

var registered, registeredForNodes []*Spec

// redis8LevelIf returns the feature level of a call that may use such options.
func redis8LevelIf(used bool) katakv.FeatureLevel {
	if used {
		return feature.Level11
	}
	return 0
}

// groupLevels are the feature levels that introduced whole groups of commands.
var groupLevels = map[Group]katakv.FeatureLevel{
	GroupHash: 4, GroupList: 4, GroupSet: 4, GroupSortedSet: 4, GroupGeo: 6,
	GroupStream: feature.Level8,
}

// setDefaults completes a row that was registered.
func (s *Spec) setDefaults() {
	s.FeatureLevel = max(s.FeatureLevel, groupLevels[s.Group])
	if s.Exec != nil && s.Target == TargetNone && !s.HasKeys() {
		key := 1 + strings.Count(s.Name, "|")
		s.FirstKey, s.LastKey, s.Step = key, key, 1
	}
	if s.FirstKey == s.LastKey && s.findKeys == nil && s.CountAt == 0 && s.StreamsAt == 0 {
		s.onlyKey = s.FirstKey
	}
}
