package command

import "github.com/katakv/katakv"

// What a command takes on its whole way through a node, in bytes. TestMemoryEstimates of package kv fails if
// these drift, and test/memory checks them against real nodes.
const (
	// byteCopies is how often an argument is in memory at a time: in the client's buffer, the effects, the entry, the
	// frames to followers, and the batches of the log and the engine.
	byteCopies = 6
	// secondRecordCopies is added for a long member of a sorted set, which is in two records.
	secondRecordCopies = 4
	// argumentBytes is for the slices that refer to an argument, and recordBytes for a pending write in the evaluator
	// and in a memtable.
	argumentBytes, recordBytes = 45, 180
	// commandBytes is for the operation and its reply, in the forms that a transaction over several shards needs.
	commandBytes = 850
	// readKeyBytes is for each of several keys that are read, in the fragments for the shards and their joined reply.
	// inputBytes replaces it for a set that a union or the like keeps open, even an absent one.
	readKeyBytes, inputBytes = 130, 750
)

// MemoryBytes estimates the most memory that a node holds for the operation, from its arguments. It does not include
// what the operation reads.
func (op *Operation) MemoryBytes() int {
	bytes := commandBytes + len(op.Args)*argumentBytes + op.writtenRecords()*recordBytes
	switch group := op.Spec.Group; {
	case op.Spec.onlyKey > 0:
	case group == GroupSet, group == GroupSortedSet:
		bytes += op.NumKeys() * inputBytes
	case op.Spec.Flags.Has(SpecReadOnly):
		bytes += op.NumKeys() * readKeyBytes
	}
	hasMembers := op.Spec.Flags.Has(SpecWrite) && (op.Spec.Group == GroupSortedSet || op.Spec.Group == GroupGeo)
	for _, arg := range op.Args {
		bytes += byteCopies * len(arg)
		if hasMembers && len(arg) > recordBytes {
			bytes += secondRecordCopies * len(arg)
		}
	}
	return bytes
}

// writtenRecords estimates how many records the operation writes: one for each key and element, and two for a member
// with a score or an element with a TTL.
func (op *Operation) writtenRecords() int {
	if !op.Spec.Flags.Has(SpecWrite) {
		return 0
	}
	switch group := op.Spec.Group; {
	case group == GroupSet, group == GroupList, op.writesPairs():
		return len(op.Args) - 1
	case group == GroupHash:
		return len(op.Args) / 2
	default:
		return op.NumKeys()
	}
}

// writesPairs reports whether each element may have a second record, in the order of scores or of expiry times.
func (op *Operation) writesPairs() bool {
	return op.Spec.Group == GroupSortedSet || op.Spec.Group == GroupGeo || op.Spec.Name == "msetex" ||
		op.Spec.Name == "hsetex"
}

// MostRecords estimates how many records the operation writes if its elements exist: a new score or TTL also deletes
// the record of the old one.
func (op *Operation) MostRecords() int {
	records := op.writtenRecords()
	if op.writesPairs() && op.Spec.Group != GroupGeo { // a place has three arguments
		return records + records/2
	}
	return records
}

// TransactionBytes is the least memory of a transaction with so many commands, and bytes in their arguments.
func TransactionBytes(commands, bytes int) int { return commands*commandBytes + byteCopies*bytes }

// CheckMemory returns an error if something needs more bytes than its node has for requests.
func CheckMemory(what string, bytes, attainable int) *katakv.Error {
	if bytes <= attainable {
		return nil
	}
	return katakv.Errorf(katakv.CodeTooLarge, "the %s needs over %d MiB of memory, which is all that this node has "+
		"for requests; nothing was changed: send less at a time, or give the node more memory", what, attainable>>20)
}
