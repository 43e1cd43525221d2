package str

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/hyperloglog"
)

var (
	errNoHyperLogLog      = katakv.Errorf(katakv.CodeWrongType, "Key is not a valid HyperLogLog string value.")
	errDamagedHyperLogLog = katakv.Errorf(katakv.CodeDamagedValue, "Corrupted HLL object detected")
)

// readHyperLogLog returns the HyperLogLog that is stored as a string under the key, or nil if the key is absent. The
// result may be shared, so callers must clone it before they change it.
func readHyperLogLog(tx command.Tx, key []byte) (hyperloglog.Sketch, *katakv.Error) {
	v := tx.Find(key)
	switch {
	case !v.Found():
		return nil, nil
	case v.Type != command.TypeString:
		return nil, command.ErrWrongType
	}
	h := hyperloglog.Sketch(tx.Peek(key, 0, v.Size))
	if !h.Valid() {
		return nil, errNoHyperLogLog
	}
	return h, nil
}

// writeHyperLogLog stores a changed HyperLogLog for PFADD and PFMERGE, and keeps the key's TTL. It marks the cached
// cardinality in the header as stale, so that PFCOUNT computes a new one.
func writeHyperLogLog(tx command.Tx, key []byte, h hyperloglog.Sketch) *katakv.Error {
	if len(h) > tx.MaxValueBytes() {
		return command.ErrTooLong
	}
	h.Outdate()
	tx.Set(key, h, tx.Find(key).ExpireAt)
	tx.Event(keyevent.String, "pfadd", key)
	return nil
}

var _ = hyperLogLogCommands.Add(&command.Spec{
	Name: "pfadd", Syntax: "key [element ...]", Arity: -2,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "2.8.9",
	Complexity: "O(1) for each element", Access: "RW insert", Evidence: command.EvidencePositive, Repeats: 1,
	Exec:    pfAdd,
	Summary: "Adds elements to a HyperLogLog, and returns whether that changed it",
})

// pfAdd implements PFADD: it adds elements to a HyperLogLog, and returns 1 if that created the key or changed a
// register. It works on a clone, because the stored bytes may be shared.
func pfAdd(tx command.Tx, args [][]byte) command.Reply {
	old, err := readHyperLogLog(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	h, changed := slices.Clone(old), old == nil
	if old == nil {
		h = hyperloglog.New()
	}
	for _, element := range args[2:] {
		next, higher, ok := h.Add(element)
		if !ok {
			return command.ErrorReply(errDamagedHyperLogLog)
		}
		h, changed = next, changed || higher
	}
	if changed {
		if err := writeHyperLogLog(tx, args[1], h); err != nil {
			return command.ErrorReply(err)
		}
	}
	return command.FlagReply(changed)
}

// mergeHyperLogLogs computes the union of the HyperLogLogs under the keys, for PFCOUNT and PFMERGE: the maximum of each
// register. Absent keys are skipped. dense reports whether any of them has the dense encoding, which PFMERGE then gives
// to its result.
func mergeHyperLogLogs(tx command.Tx, keys [][]byte) (registers *hyperloglog.Registers, dense bool, err *katakv.Error) {
	registers = new(hyperloglog.Registers)
	for _, key := range keys {
		h, err := readHyperLogLog(tx, key)
		if err != nil {
			return nil, false, err
		}
		if h == nil {
			continue
		}
		if !registers.Merge(h) {
			return nil, false, errDamagedHyperLogLog
		}
		dense = dense || h.Dense()
	}
	return registers, dense, nil
}

var _ = hyperLogLogCommands.Add(&command.Spec{
	Name: "pfcount", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1, Flags: command.SpecReadOnly,
	Since: "2.8.9", Complexity: "O(N) for N keys", Access: "RW access", Exec: pfCount,
	Summary: "Estimates the cardinality of the union of HyperLogLogs",
})

// pfCount implements PFCOUNT: it estimates the cardinality of the union of HyperLogLogs. For a single key it uses the
// cached estimate in the header, unless that is stale. Unlike Redis it never updates the cache, because the command is
// read-only here.
func pfCount(tx command.Tx, args [][]byte) command.Reply {
	if len(args) == 2 {
		h, err := readHyperLogLog(tx, args[1])
		if err != nil {
			return command.ErrorReply(err)
		}
		if h != nil {
			if n, ok := h.Estimate(); ok {
				return command.IntReply(n)
			}
			return command.ErrorReply(errDamagedHyperLogLog)
		}
	}
	registers, _, err := mergeHyperLogLogs(tx, args[1:])
	if err != nil {
		return command.ErrorReply(err)
	}
	return command.IntReply(registers.Estimate())
}

var _ = hyperLogLogCommands.Add(&command.Spec{
	Name: "pfmerge", Syntax: "destkey [sourcekey ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: "2.8.9", Complexity: "O(N) for N keys",
	Access: "RW access insert;RO access", Exec: pfMerge,
	Summary: "Adds the elements of HyperLogLogs to the first one",
})

// pfMerge implements PFMERGE: it stores the union of all the HyperLogLogs, including the destination, in the
// destination. It raises the registers in a clone of the destination, so that the encoding is the same as in Redis.
func pfMerge(tx command.Tx, args [][]byte) command.Reply {
	registers, dense, err := mergeHyperLogLogs(tx, args[1:])
	if err != nil {
		return command.ErrorReply(err)
	}
	old, _ := readHyperLogLog(tx, args[1])
	if old == nil {
		old = hyperloglog.New()
	}
	h, ok := slices.Clone(old).Raise(registers, dense)
	if !ok { // damaged, or the command read too much
		return command.ErrorReply(errDamagedHyperLogLog)
	}
	if err := writeHyperLogLog(tx, args[1], h); err != nil {
		return command.ErrorReply(err)
	}
	return command.OKReply()
}
