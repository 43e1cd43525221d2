package command

import (
	"cmp"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// Family is a set of related commands, which one package defines. They become part of the table when package catalog
// lists the family, or its [DataType].
type Family struct {
	// Group is that of the rows that name none.
	Group Group
	// Category is the ACL category of the group's commands, such as "@hash", if they work on a data type.
	Category string
	// Module is the name of the Redis module that has the commands, if any.
	Module string
	// FeatureLevel is the lowest level of the commands for clients.
	FeatureLevel katakv.FeatureLevel

	public, internal []*Spec
}

// Add adds commands for clients while their package is initialized. A row stands directly above the function that
// executes the command. The name of a subcommand follows that of its container, as in "object|encoding".
//
//	var _ = commands.Add(&Spec{Name: "get", ..., Exec: get})
//
// A command that says nothing about its keys has one: the first argument after its name.
func (f *Family) Add(specs ...*Spec) struct{} {
	for _, s := range specs {
		s.Group, s.FeatureLevel = cmp.Or(s.Group, f.Group), max(s.FeatureLevel, f.FeatureLevel)
		for _, sub := range s.Subcommands {
			sub.Group = s.Group
		}
		if s.Exec != nil && s.Target == TargetNone && !s.HasKeys() {
			key := 1 + strings.Count(s.Name, "|")
			s.FirstKey, s.LastKey, s.Step = key, key, 1
		}
		// Most commands have exactly one key. onlyKey lets them skip the general search for keys.
		if s.FirstKey == s.LastKey && !s.Movable() {
			s.onlyKey = s.FirstKey
		}
	}
	return addRows(&f.public, specs)
}

// AddInternal adds commands that only nodes send, to each other. Their rows get no defaults.
func (f *Family) AddInternal(specs ...*Spec) struct{} { return addRows(&f.internal, specs) }

// rowsAdded counts the rows of all families, so that Install notices a family that is not listed.
var rowsAdded int

func addRows(rows *[]*Spec, specs []*Spec) struct{} {
	invariant.Check(table == nil, "command %s comes too late: list its family in package catalog", specs[0].Name)
	*rows, rowsAdded = append(*rows, specs...), rowsAdded+len(specs)
	return struct{}{}
}
