package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// keyspaceParts are the commands with which nodes ask a shard for its part of a database. The first two arguments are a
// range of slots. The shard of the first slot answers, for as many of them as it has. The reply is a [KeyPage], which
// says how far it reaches.
func keyspaceParts() []*Spec {
	return []*Spec{
		{
			Name: "countkeys", Arity: 3, Flags: SpecReadOnly | SpecCountsKeys, Target: TargetSlot,
			Options: checkNumbers(1, 2),
			Exec: func(tx Tx, args [][]byte) Reply {
				c, next := tx.Census(walkOf(args))
				page := KeyPage{Next: uint64(next), Count: c.Keys}
				return page.Reply()
			},
		},
		{
			Name: "listkeys", Arity: 6, Flags: SpecReadOnly | SpecCountsKeys, Target: TargetSlot,
			Options: checkNumbers(1, 2, 4, 5),
			Exec: func(tx Tx, args [][]byte) Reply {
				bytes, _ := ParseInt(args[4])
				most, _ := ParseInt(args[5])
				page, err := listKeys(tx, walkOf(args), args[3], int(min(bytes, MaxListedBytes)), int(most))
				if err != nil {
					return ErrorReply(err)
				}
				return page.Reply()
			},
		},
		{
			Name: "flushkeys", Arity: 4, Flags: SpecWrite, Target: TargetSlot, Options: checkNumbers(1, 2, 3),
			Exec: func(tx Tx, args [][]byte) Reply {
				page := KeyPage{Next: uint64(tx.Flush(walkOf(args), string(args[3]) == "1"))}
				return page.Reply()
			},
		},
		{
			Name: "scankeys", Arity: 7, Flags: SpecReadOnly, Target: TargetSlot, Options: checkNumbers(1, 2, 3, 4),
			Exec: func(tx Tx, args [][]byte) Reply { return scanPart(tx, args, true) },
		},
		{
			Name: "scanslot", Arity: 7, Flags: SpecReadOnly | SpecCountsKeys, Target: TargetSlot,
			Options: checkNumbers(1, 2, 3, 4),
			Exec:    func(tx Tx, args [][]byte) Reply { return scanPart(tx, args, false) },
		},
	}
}

// checkNumbers returns a check that the arguments at the positions are numbers of at least zero. Those at positions 1
// and 2 must be slots.
func checkNumbers(positions ...int) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error {
		for _, at := range positions {
			n, ok := ParseInt(args[at])
			if !ok || n < 0 || at < 3 && n >= katakv.SlotCount {
				return errNotInteger
			}
		}
		return nil
	}
}

func walkOf(args [][]byte) Walk {
	first, _ := ParseInt(args[1])
	last, _ := ParseInt(args[2])
	return Walk{First: katakv.Slot(first), Last: katakv.Slot(last)}
}

// CountRange returns the operation that counts the keys in a range of slots.
func CountRange(r slot.Range) Operation { return New("countkeys", number(r.First), number(r.Last)) }

// ListRange returns the operation that lists up to most keys in a range of slots that match a pattern. It returns an
// error if they take more than the given number of bytes.
func ListRange(r slot.Range, pattern []byte, bytes, most int) Operation {
	return New("listkeys", number(r.First), number(r.Last), pattern, number(uint64(bytes)), number(uint64(most)))
}

// Flushes returns the arguments of [FlushRange] if that has made the operation.
func (op *Operation) Flushes() (r slot.Range, all, ok bool) {
	if op.Spec.Name != "flushkeys" {
		return r, false, false
	}
	w := walkOf(op.Args)
	return slot.Range{First: w.First, Last: w.Last}, string(op.Args[3]) == "1", true
}

// FlushRange returns the operation that deletes all keys in a range of slots, of one database or of all.
func FlushRange(r slot.Range, all bool) Operation {
	what := []byte("0")
	if all {
		what = []byte("1")
	}
	return New("flushkeys", number(r.First), number(r.Last), what)
}
