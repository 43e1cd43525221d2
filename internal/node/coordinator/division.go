package coordinator

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Division is a transaction without a request id whose prepares are encoded in advance. With very many keys that takes
// so long that it must not happen in the coordinator: the node routes nothing meanwhile.
type Division struct{ shares []share }

// Divide returns the division of a transaction, or the error with which it would fail. Each command must have its keys
// in one slot. homeOf is as for [New].
func Divide(
	commands []command.Operation, watched []txn.WatchedIn, homeOf func(katakv.Slot) katakv.Slot,
) (*Division, *katakv.Error) {
	shares, err := divide(&Transaction{Commands: commands, Watched: watched}, homeOf)
	for i := range shares {
		s := &shares[i]
		s.prepare, s.watched = (&txn.Participant{Watched: s.watched, Commands: s.commands}).Operation().Args, nil
	}
	return &Division{shares}, err
}

// sharesFor returns the shares for the next attempt. It divides the transaction unless that has a Division which no
// split has outdated.
func (t *Transaction) sharesFor(homeOf func(katakv.Slot) katakv.Slot) ([]share, *katakv.Error) {
	split := func(s share) bool { return homeOf(s.last) != s.slot }
	if t.Division == nil || slices.ContainsFunc(t.Division.shares, split) {
		return divide(t, homeOf)
	}
	shares := t.Division.shares
	for i := 0; i < len(shares) && t.repeats > 0; i++ { // a leader may still read the prepare of the last attempt
		shares[i].prepare = slices.Clone(shares[i].prepare)
	}
	return shares, nil
}
