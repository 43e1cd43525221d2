package zset

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// sortedAddOptions are the arguments of ZADD after the key. The flags are NX, XX, GT, LT, CH and INCR.
type sortedAddOptions struct {
	onlyNew, onlyOld, higher, lower, changes, increment bool
	// pairs are scores and members in turn.
	pairs [][]byte
}

var (
	errNewOrOld   = syntax.Invalidf("XX and NX options at the same time are not compatible")
	errComparison = syntax.Invalidf("GT, LT, and/or NX options at the same time are not compatible")
	errOnePair    = syntax.Invalidf("INCR option supports a single increment-element pair")
	errScore      = syntax.Invalidf("resulting score is not a number (NaN)")
)

// parseSortedAdd parses the flags of ZADD and rejects invalid combinations with Redis's errors. The first argument
// that is not a flag begins the pairs of score and member, which are returned unparsed.
func parseSortedAdd(args [][]byte) (o sortedAddOptions, err *katakv.Error) {
	names := []struct {
		word string
		set  *bool
	}{
		{"nx", &o.onlyNew},
		{"xx", &o.onlyOld},
		{"gt", &o.higher},
		{"lt", &o.lower},
		{"ch", &o.changes},
		{"incr", &o.increment},
	}
	o.pairs = args[2:]
options:
	for ; len(o.pairs) > 0; o.pairs = o.pairs[1:] {
		for _, name := range names {
			if syntax.EqualFold(o.pairs[0], name.word) {
				*name.set = true
				continue options
			}
		}
		break
	}
	switch {
	case len(o.pairs) == 0 || len(o.pairs)%2 != 0:
		return o, syntax.ErrSyntax
	case o.onlyNew && o.onlyOld:
		return o, errNewOrOld
	case o.higher && o.onlyNew, o.lower && o.onlyNew, o.higher && o.lower:
		return o, errComparison
	case o.increment && len(o.pairs) > 2:
		return o, errOnePair
	}
	return o, nil
}

// checkSortedAdd validates the flags and all scores of ZADD before it runs, so that an invalid score cannot fail the
// command after it has added some members.
func checkSortedAdd(args [][]byte) *katakv.Error {
	o, err := parseSortedAdd(args)
	for i := 0; i < len(o.pairs) && err == nil; i += 2 {
		if _, ok := syntax.ParseDouble(o.pairs[i]); !ok {
			err = syntax.ErrNotFloat
		}
	}
	return err
}

func sortedAdd(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseSortedAdd(args)
	return o.add(tx, args[1])
}

func checkSortedIncrement(args [][]byte) *katakv.Error {
	if _, ok := syntax.ParseDouble(args[2]); !ok {
		return syntax.ErrNotFloat
	}
	return nil
}

func sortedIncrement(tx command.Tx, args [][]byte) command.Reply {
	o := sortedAddOptions{increment: true, pairs: args[2:]}
	return o.add(tx, args[1])
}

// add executes ZADD, ZINCRBY and GEOADD: it sets the score of each member, as far as NX, XX, GT and LT allow. It
// replies with the number of added members, plus the changed ones with CH. With INCR there is only one pair, and the
// reply is the new score, or nil if a flag prevented the change.
func (o *sortedAddOptions) add(tx command.Tx, key []byte) command.Reply {
	s, err := openSorted(tx, key)
	if err != nil {
		return command.ErrorReply(err)
	}
	added, changed := int64(0), int64(0)
	for i := 0; i < len(o.pairs); i += 2 {
		score, _ := syntax.ParseDouble(o.pairs[i])
		member := o.pairs[i+1]
		old, found := s.Score(member)
		if o.increment && found {
			score += old
		}
		switch {
		case math.IsNaN(score) && !o.onlyNew: // with NX, an existing member keeps its score anyway
			return command.ErrorReply(errScore)
		case !o.allows(score, old, found):
			if o.increment {
				return command.Reply{}
			}
			continue
		case !found:
			added++
		case score != old:
			changed++
		}
		s.replace(member, score, old, found)
		if o.increment {
			s.Save()
			if added+changed > 0 {
				tx.Event(keyevent.SortedSet, "zincr", key)
			}
			return command.DoubleReply(score)
		}
	}
	s.Save()
	if added+changed > 0 {
		tx.Event(keyevent.SortedSet, "zadd", key)
	}
	if o.changes {
		added += changed
	}
	return command.IntReply(added)
}

// allows reports whether ZADD's flags NX, XX, GT and LT allow a member to get the score. found says whether the
// member exists, with the score old. GT and LT do not restrict new members.
func (o *sortedAddOptions) allows(score, old float64, found bool) bool {
	if !found {
		return !o.onlyOld
	}
	return !o.onlyNew && (!o.higher || score > old) && (!o.lower || score < old)
}

// storeScored replaces the value of the key by a sorted set of the elements, or deletes the key if there are none.
func storeScored(tx command.Tx, key []byte, elements []Scored, event string) command.Reply {
	return command.StoreResult(tx, key, keyevent.SortedSet, event, len(elements), func() {
		s := Open(tx.Collection(key, command.TypeSortedSet))
		s.Fill(elements)
		s.Save()
	})
}
