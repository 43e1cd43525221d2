package keyspace

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// The commands with which nodes ask a shard for its part of a database. The first two arguments are a
// range of slots. The shard of the first slot answers, for as many of them as it has. The reply is a [KeyPage], which
// says how far it reaches.
var _ = Commands.AddInternal(&command.Spec{
	Name: "countkeys", Arity: 3, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	Options: checkNumbers(1, 2),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		c, next := tx.KeyCounts(walkOf(args))
		page := KeyPage{Next: uint64(next), Count: c.Keys}
		return page.Reply()
	},
}, &command.Spec{
	Name: "listkeys", Arity: 6, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	Options: checkNumbers(1, 2, 4, 5),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		bytes, _ := syntax.ParseInt(args[4])
		most, _ := syntax.ParseInt(args[5])
		page, err := listKeys(tx, walkOf(args), args[3], int(min(bytes, MaxListedBytes)), int(most))
		if err != nil {
			return command.ErrorReply(err)
		}
		return page.Reply()
	},
}, &command.Spec{
	Name: "flushkeys", Arity: 4, Flags: command.SpecWrite, Target: command.TargetSlot, Options: checkNumbers(1, 2, 3),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		page := KeyPage{Next: uint64(tx.Flush(walkOf(args), string(args[3]) == "1"))}
		return page.Reply()
	},
}, &command.Spec{
	Name: "scankeys", Arity: 7, Flags: command.SpecReadOnly, Target: command.TargetSlot,
	Options: checkNumbers(1, 2, 3, 4),
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return scanShardPage(tx, args, true) },
}, &command.Spec{
	Name: "scanslot", Arity: 7, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	Options: checkNumbers(1, 2, 3, 4),
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return scanShardPage(tx, args, false) },
})

// checkNumbers returns a [command.Spec.Options] function for the internal commands on a range of slots. It checks that
// the arguments at the positions are numbers of at least zero. Those at positions 1 and 2, the range, must be valid
// slots.
func checkNumbers(positions ...int) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error {
		for _, at := range positions {
			n, ok := syntax.ParseInt(args[at])
			if !ok || n < 0 || at < 3 && n >= katakv.SlotCount {
				return syntax.ErrNotInteger
			}
		}
		return nil
	}
}

func walkOf(args [][]byte) command.Walk {
	first, _ := syntax.ParseInt(args[1])
	last, _ := syntax.ParseInt(args[2])
	return command.Walk{First: katakv.Slot(first), Last: katakv.Slot(last)}
}

// CountRange returns the operation that counts the keys in a range of slots.
func CountRange(r slot.Range) command.Operation {
	return command.New("countkeys", syntax.Number(r.First), syntax.Number(r.Last))
}

// ListRange returns the operation that lists up to most keys in a range of slots that match a pattern. It returns an
// error if they take more than the given number of bytes.
func ListRange(r slot.Range, pattern []byte, bytes, most int) command.Operation {
	return command.New("listkeys", syntax.Number(r.First), syntax.Number(r.Last), pattern, syntax.Number(uint64(bytes)),
		syntax.Number(uint64(most)))
}

// ReadsRange reports whether op counts, lists or scans the keys in a range of slots.
func ReadsRange(op *command.Operation) bool {
	switch op.Spec.Name {
	case "listkeys", "scankeys", "scanslot", "scannames":
		return true
	}
	return AsksKeyCounts(op)
}

// SurelyRead returns the slots that the [Answer] with a request will read in any case: only the first for a scan.
func SurelyRead(request *command.Operation) slot.Range {
	w := walkOf(request.Args)
	if request.Spec.Name == "scankeys" || request.Spec.Name == "scanslot" {
		w.Last = w.First
	}
	return slot.Range{First: w.First, Last: w.Last}
}

// FlushRangeOf decodes a [FlushRange]: its slots, and whether it flushes all databases. ok is false for other
// operations.
func FlushRangeOf(op *command.Operation) (r slot.Range, all, ok bool) {
	if op.Spec.Name != "flushkeys" {
		return r, false, false
	}
	w := walkOf(op.Args)
	return slot.Range{First: w.First, Last: w.Last}, string(op.Args[3]) == "1", true
}

// FlushRange returns the operation that deletes all keys in a range of slots, of one database or of all.
func FlushRange(r slot.Range, all bool) command.Operation {
	what := []byte("0")
	if all {
		what = []byte("1")
	}
	return command.New("flushkeys", syntax.Number(r.First), syntax.Number(r.Last), what)
}

// ContinuesFlush reports whether op is a fragment of a flush of all slots, other than the one that begins at slot 0.
// Which of these a flush has depends on the shards, so no reply to them is stored under a request id.
func ContinuesFlush(op *command.Operation) bool {
	r, all, flushes := FlushRangeOf(op)
	return flushes && r.First > 0 && (all || op.DB == 0)
}
