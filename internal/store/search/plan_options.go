package search

import (
	"slices"

	"github.com/katakv/katakv/internal/store/syntax"
)

// Hidden first options that name the plan of a command. This program has one plan for each, but a node of release 0.9.0
// derives another without the option, and partial results of different plans cannot be merged.
const (
	aggregatePlanOption = "_plan13"
	hybridPlanOption    = "_plan14"
)

// WithPlanOption returns the arguments of a command as shards get them.
func WithPlanOption(args [][]byte) [][]byte {
	insert := func(at int, option string) [][]byte {
		if len(args) < at {
			return args
		}
		return slices.Concat(args[:at], [][]byte{[]byte(option)}, args[at:])
	}
	switch {
	case syntax.EqualFold(args[0], "ft.aggregate"):
		return insert(3, aggregatePlanOption)
	case syntax.EqualFold(args[0], "ft.hybrid"):
		return insert(2, hybridPlanOption)
	}
	return args
}
