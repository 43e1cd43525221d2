package command

import (
	"strconv"

	"github.com/katakv/katakv"
)

// nodeSpecs are the commands that only nodes use, with each other. Clients cannot call them.
func nodeSpecs() []*Spec {
	return []*Spec{
		{
			Name: "page", Arity: -4, Flags: SpecReadOnly, Target: TargetSlot, Options: checkSlot(1),
			Exec: func(tx Tx, args [][]byte) Reply {
				if tx.Database() != 0 {
					return databasePage(tx, scanOf(args))
				}
				return tx.Page(scanOf(args))
			},
		},
		{
			Name: "holdskeys", Arity: 2, Flags: SpecReadOnly, Target: TargetSlot, Options: checkSlot(1),
			Exec: func(tx Tx, args [][]byte) Reply {
				from, _ := ParseInt(args[1])
				return yesNo(tx.HoldsKeys(katakv.Slot(from)))
			},
		},
		{
			Name: "changemap", Arity: 2, Flags: SpecWrite,
			Exec: func(tx Tx, args [][]byte) Reply { return tx.ChangeMap(args[1]) },
		},
		{
			Name: "shardstatus", Arity: -2, Flags: SpecReadOnly | SpecAsksLeader, Target: TargetShard,
			Options: checkShard,
		},
		lastIDsSpec(),
	}
}

func (s *Spec) asksLeader() bool { return s.Flags.Has(SpecAsksLeader) }

// checkSlot returns a check that the argument at a position is a slot.
func checkSlot(at int) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error {
		n, ok := ParseInt(args[at])
		switch {
		case !ok:
			return errNotInteger
		case n < 0 || n >= katakv.SlotCount:
			return katakv.Errorf(katakv.CodeInvalid, "Invalid slot")
		}
		return nil
	}
}

func checkShard(args [][]byte) *katakv.Error {
	if n, ok := ParseInt(args[1]); !ok || n < 0 {
		return katakv.Errorf(katakv.CodeInvalid, "%q is no shard", printable(args[1]))
	}
	return nil
}

// number returns a slot, shard or other number as an argument.
func number[N ~uint16 | ~uint64](n N) []byte { return strconv.AppendUint(nil, uint64(n), 10) }

// HoldsKeys returns the operation that returns 1 if a database has keys in slot from or in a later slot of the same
// shard, otherwise 0.
func HoldsKeys(database uint8, from katakv.Slot) Operation {
	op := New("holdskeys", number(from))
	op.DB = database
	return op
}

// ChangeMap returns the operation that applies a change to the cluster map. change is an encoded placement.Change. The
// operation is for the meta shard. Its reply is the epoch of a map that contains the change. Releases up to feature
// level 11 reply OK instead, and check only whether the reply is an error.
func ChangeMap(change []byte) Operation { return New("changemap", change) }
