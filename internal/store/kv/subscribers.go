package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
)

// CountSubscribers implements [command.Tx].
func (t *tx) CountSubscribers(channel []byte, sharded bool, budget *command.MatchBudget) int {
	switch {
	case t.FeatureLevel() < feature.Level12 || t.writer.Subscribers == nil:
		return 0
	case t.locks.inPart:
		// A part runs twice, perhaps on two nodes, and must do the same both times. Scripts stop publishing when
		// they get zero, so assume a subscriber.
		return 1
	}
	return t.writer.Subscribers.CountSubscribers(channel, sharded, budget)
}

// FeatureLevel implements [command.Tx].
func (t *tx) FeatureLevel() katakv.FeatureLevel {
	if t.writer == nil {
		return 0
	}
	return t.writer.FeatureLevel
}
