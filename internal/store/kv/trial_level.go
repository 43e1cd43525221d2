package kv

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// A stored participant is applied at the feature level of its trial run, which may be below [katakv.MinFeatureLevel].
// These are the levels from which its commands behave as they do today.
const (
	// trialRemovalBudget is the level from which removals have a budget. Without one, SPOP draws other members.
	trialRemovalBudget katakv.FeatureLevel = 12
	// trialSubscriberCounts is the level from which PUBLISH in a script returns more than zero.
	trialSubscriberCounts katakv.FeatureLevel = 12
	// trialLongScripts is the level from which scripts have no fixed limits.
	trialLongScripts katakv.FeatureLevel = 14
)

// levelOfTrial returns the feature level at which a committed participant must be executed. If its record leaves
// several, they differ only for scripts. The result is then the newest level at which the participant makes as many
// changes as its trial did, or the newest of all if there is none.
func (it internodeTx) levelOfTrial(
	op *command.Operation, p *txn.Participant, logged *locks.Prepared,
) katakv.FeatureLevel {
	t := it.tx
	levels := logged.Levels.UpTo(t.eval.settings.FeatureLevel)
	isScript := func(c command.Operation) bool { return c.MayHaveScripts() }
	if levels.Oldest == levels.Newest || !slices.ContainsFunc(p.Commands, isScript) {
		return levels.Newest
	}
	for level := levels.Newest; level >= levels.Oldest; level-- {
		var changes int
		var refused bool
		it.asInTrial(op, logged.Trial, level, func() { changes, refused = it.dryRun(p) })
		if refused { // for instance, the entry is full: the count says nothing
			break
		}
		if changes == logged.Changes {
			return level
		}
	}
	return levels.Newest
}

// dryRun executes a participant, counts its changes, and rolls them back.
func (it internodeTx) dryRun(p *txn.Participant) (changes int, refused bool) {
	t := it.tx
	meter, refusal := t.meter, t.refusal
	mark, before := t.eval.pending.beginSavepoint(), t.changes
	it.executeParticipant(p)
	changes, refused = it.countChanges(p, &mark, before), t.refusal != nil
	t.eval.pending.endSavepoint(mark, false)
	t.meter, t.refusal = meter, refusal
	return changes, refused
}
