package commandlog

import (
	"math/bits"

	"github.com/katakv/katakv"
)

// kind is what an operation does.
type kind uint8

const (
	kindGet             kind = 1
	kindMGet            kind = 2
	kindExists          kind = 3
	kindStrlen          kind = 4
	kindCountKeysInSlot kind = 5 // delta holds the slot
	kindGetRecord       kind = 6
	kindScan            kind = 7 // delta holds the slot
	kindShardStatus     kind = 8 // delta holds the shard
	kindAuditReport     kind = 9 // likewise

	kindSet    kind = 32
	kindMSet   kind = 33
	kindDel    kind = 34
	kindIncrBy kind = 35
	kindAppend kind = 36 // delta holds the largest size of the result; zero: maxValueBytes
	kindSetNX  kind = 37
	kindSetIf  kind = 38 // delta holds the revision
	kindDelIf  kind = 39 // likewise

	kindMapChange kind = 64
	kindSplit     kind = 65
	kindAudit     kind = 66 // delta holds the shard
)

func (k kind) writes() bool { return k >= kindSet }

// flags refine kindSet, kindSetIf and kindDelIf.
type flags uint8

const (
	flagNX       flags = 1 << iota // only if the key is absent
	flagXX                         // only if the key is present
	flagGet                        // return the old value
	flagRevision                   // only if the key's record has the revision in delta

	// conditions exclude each other.
	conditions = flagNX | flagXX | flagRevision
)

// operation is one command of an entry, or the fragment of a command that concerns the shard. Its slices point into the
// entry.
type operation struct {
	kind   kind
	flags  flags
	delta  int64
	keys   [][]byte
	values [][]byte
	// id is the request id, nil for none, and retention for how many milliseconds the request is stored.
	id        []byte
	retention int64
}

// reads reports whether a legacy operation needs the current value of a key, or the stored record of its request id.
// Only an entry whose header says that it reads may contain such an operation.
func (op *operation) reads() bool {
	if op.id != nil {
		return true
	}
	switch op.kind {
	case kindSet, kindSetIf:
		return op.flags != 0
	case kindMSet, kindMapChange, kindAudit:
		return false
	default:
		return true
	}
}

// argumentRule says how many keys and values the operations of one kind have, and which flags they may have.
type argumentRule struct {
	known                bool
	minKeys, maxKeys     int
	minValues, maxValues int
	paired               bool // as many values as keys
	flags                flags
}

var argumentRules = [256]argumentRule{
	kindGet:             oneKey(0, 0),
	kindMGet:            manyKeys,
	kindExists:          manyKeys,
	kindStrlen:          oneKey(0, 0),
	kindCountKeysInSlot: {known: true},
	kindGetRecord:       oneKey(0, 0),
	kindScan:            {known: true, minValues: 2, maxValues: 2},
	kindShardStatus:     {known: true, maxValues: 1},
	kindAuditReport:     {known: true},
	kindSet:             oneKey(1, flagNX|flagXX|flagGet),
	kindMSet: {
		known: true, minKeys: 1, maxKeys: maxArgs / 2, minValues: 1, maxValues: maxArgs / 2, paired: true,
	},
	kindDel:       manyKeys,
	kindIncrBy:    oneKey(0, 0),
	kindAppend:    oneKey(1, 0),
	kindSetNX:     oneKey(1, 0),
	kindSetIf:     oneKey(1, conditions),
	kindDelIf:     oneKey(0, flagXX|flagRevision),
	kindMapChange: {known: true, minValues: 1, maxValues: 1},
	kindSplit:     {known: true, minValues: 1, maxValues: 1},
	kindAudit:     {known: true},
}

var manyKeys = argumentRule{known: true, minKeys: 1, maxKeys: maxArgs}

func oneKey(values int, may flags) argumentRule {
	return argumentRule{known: true, minKeys: 1, maxKeys: 1, minValues: values, maxValues: values, flags: may}
}

// checkArguments validates an operation that is being decoded from a legacy log entry. It returns an error unless the
// flags, request id, numbers of keys and values, and delta are valid for op's kind. Depending on the kind, delta holds
// a revision, a slot or a shard.
func checkArguments(op *operation, keys, values int) error {
	s := &argumentRules[op.kind]
	switch {
	case !s.known:
		return malformed("unknown kind %d", op.kind)
	case keys < s.minKeys || keys > s.maxKeys || values < s.minValues || values > s.maxValues,
		s.paired && keys != values:
		return malformed("%d keys and %d values for kind %d", keys, values, op.kind)
	case op.flags&^s.flags != 0:
		return malformed("flags %#x for kind %d", op.flags, op.kind)
	case bits.OnesCount8(uint8(op.flags&conditions)) > 1:
		return malformed("conditions %#x exclude each other", op.flags&conditions)
	case op.flags&flagRevision != 0 && (op.delta <= 0 || op.delta > int64(katakv.MaxRevision)):
		return malformed("revision %d", op.delta)
	case (op.kind == kindCountKeysInSlot || op.kind == kindScan) && (op.delta < 0 || op.delta >= katakv.SlotCount):
		return malformed("slot %d", op.delta)
	case (op.kind == kindShardStatus || op.kind == kindAuditReport || op.kind == kindAudit) && op.delta < 0:
		return malformed("shard %d", op.delta)
	case op.id != nil && (!op.kind.writes() || s.minKeys == 0):
		return malformed("request id of an operation of kind %d", op.kind)
	}
	return nil
}
