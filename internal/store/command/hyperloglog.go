package command

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/hyperloglog"
)

var (
	errNoHyperLogLog      = katakv.Errorf(katakv.CodeWrongType, "Key is not a valid HyperLogLog string value.")
	errDamagedHyperLogLog = katakv.Errorf(katakv.CodeDamagedValue, "Corrupted HLL object detected")
)

// readHyperLogLog returns the HyperLogLog under the key, which must not be changed, or nil if the key is absent.
func readHyperLogLog(tx Tx, key []byte) (hyperloglog.Sketch, *katakv.Error) {
	v := tx.Find(key)
	switch {
	case !v.Found():
		return nil, nil
	case v.Type != TypeString:
		return nil, errWrongType
	}
	h := hyperloglog.Sketch(tx.Read(key, 0, v.Size))
	if !h.Valid() {
		return nil, errNoHyperLogLog
	}
	return h, nil
}

// writeHyperLogLog stores a changed HyperLogLog. The expiry of the key stays.
func writeHyperLogLog(tx Tx, key []byte, h hyperloglog.Sketch) *katakv.Error {
	if len(h) > tx.MaxValueBytes() {
		return errTooLong
	}
	h.Outdate()
	tx.Set(key, h, tx.Find(key).ExpireAt)
	tx.Event(keyevent.String, "pfadd", key)
	return nil
}

var _ = register(&Spec{
	Name: "pfadd", Syntax: "key [element ...]", Arity: -2, Flags: SpecWrite | SpecDenyOOM | SpecFast,
	Group: GroupHyperLogLog, Since: "2.8.9", Complexity: "O(1) for each element", Exec: pfAdd,
	Summary: "Adds elements to a HyperLogLog, and returns whether that changed it",
})

func pfAdd(tx Tx, args [][]byte) Reply {
	old, err := readHyperLogLog(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	h, changed := slices.Clone(old), old == nil
	if old == nil {
		h = hyperloglog.New()
	}
	for _, element := range args[2:] {
		next, higher, ok := h.Add(element)
		if !ok {
			return ErrorReply(errDamagedHyperLogLog)
		}
		h, changed = next, changed || higher
	}
	if changed {
		if err := writeHyperLogLog(tx, args[1], h); err != nil {
			return ErrorReply(err)
		}
	}
	return yesNo(changed)
}

// mergeHyperLogLogs returns the highest value of each register among the keys, and whether any of them has the dense
// encoding.
func mergeHyperLogLogs(tx Tx, keys [][]byte) (registers *hyperloglog.Registers, dense bool, err *katakv.Error) {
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

var _ = register(&Spec{
	Name: "pfcount", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1, Flags: SpecReadOnly,
	Group: GroupHyperLogLog, Since: "2.8.9", Complexity: "O(N) for N keys", Exec: pfCount,
	Summary: "Estimates the cardinality of the union of HyperLogLogs",
})

// pfCount uses the estimate in the header for a single key. Unlike Redis it never updates the header, because it only
// reads.
func pfCount(tx Tx, args [][]byte) Reply {
	if len(args) == 2 {
		h, err := readHyperLogLog(tx, args[1])
		if err != nil {
			return ErrorReply(err)
		}
		if h != nil {
			if n, ok := h.Estimate(); ok {
				return IntReply(n)
			}
		}
	}
	registers, _, err := mergeHyperLogLogs(tx, args[1:])
	if err != nil {
		return ErrorReply(err)
	}
	return IntReply(registers.Estimate())
}

var _ = register(&Spec{
	Name: "pfmerge", Syntax: "destkey [sourcekey ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
	Flags: SpecWrite | SpecDenyOOM, Group: GroupHyperLogLog, Since: "2.8.9",
	Complexity: "O(N) for N keys", Exec: pfMerge,
	Summary: "Adds the elements of HyperLogLogs to the first one",
})

func pfMerge(tx Tx, args [][]byte) Reply {
	registers, dense, err := mergeHyperLogLogs(tx, args[1:])
	if err != nil {
		return ErrorReply(err)
	}
	old, _ := readHyperLogLog(tx, args[1])
	if old == nil {
		old = hyperloglog.New()
	}
	h, ok := slices.Clone(old).Raise(registers, dense)
	if !ok { // damaged, or the command read too much
		return ErrorReply(errDamagedHyperLogLog)
	}
	if err := writeHyperLogLog(tx, args[1], h); err != nil {
		return ErrorReply(err)
	}
	return OKReply()
}
