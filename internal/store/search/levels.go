package search

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Hidden first options. Without them, a shard keeps the plan of earlier releases.
const (
	currentPlanOption  = "_plan13" // of FT.AGGREGATE, from [feature.AggregationColumns]
	unscoredTagsOption = "_plan14" // of FT.HYBRID, from [feature.SearchScores]
)

// ForFeatureLevel returns the arguments of a command for the latest plan that all nodes of a cluster can execute.
// Each shard derives its plan from the arguments, and partial results of different plans cannot be merged. So the
// hidden option that selects the current plan is added only once the feature level allows it.
func ForFeatureLevel(args [][]byte, level katakv.FeatureLevel) [][]byte {
	insert := func(at int, option string) [][]byte {
		if len(args) < at {
			return args
		}
		return slices.Concat(args[:at], [][]byte{[]byte(option)}, args[at:])
	}
	switch {
	case level >= feature.AggregationColumns && syntax.EqualFold(args[0], "ft.aggregate"):
		return insert(3, currentPlanOption)
	case level >= feature.SearchScores && syntax.EqualFold(args[0], "ft.hybrid"):
		return insert(2, unscoredTagsOption)
	}
	return args
}

// CheckFeatureLevel returns an error if the request has an option that nodes at a feature level do not know.
func (r *Request) CheckFeatureLevel(level katakv.FeatureLevel) error {
	if s, isSearch := r.task.(*search); isSearch && s.highlight != nil && level < feature.Highlighting {
		return command.FeatureLevelError("HIGHLIGHT or SUMMARIZE", feature.Highlighting, level)
	}
	if _, isHybrid := r.task.(*hybrid); !isHybrid && r.match.Scorer.Scaled() && level < feature.SearchScores {
		return command.FeatureLevelError("this SCORER", feature.SearchScores, level)
	}
	return nil
}
