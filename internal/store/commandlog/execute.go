package commandlog

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
)

// execution is the state of applying one entry.
type execution struct {
	reader   engine.Reader
	batch    engine.Batch
	shard    *Shard
	index    katakv.Index
	position int // of the current operation
	// reads says that operations may read. changes then has what the entry has written so far, by engine key, because
	// reader does not see the batch.
	reads     bool
	changes   map[string]change
	systemOps SystemOperations
}

// execute applies one operation of a legacy log entry, exactly as the release that wrote the entry did. Cluster map
// changes, splits and audits are only collected for the caller. An operation for which the client got an error changes
// nothing, and execute returns nil.
func (x *execution) execute(op *operation) error {
	if op.reads() && !x.reads {
		return fmt.Errorf("kind %d reads in an entry that says none does", op.kind)
	}
	switch {
	case !op.kind.writes():
		return nil
	case op.kind == kindMapChange:
		// Only the meta shard, which has no slots, stores the cluster map.
		if x.shard.Slots == nil {
			x.systemOps.MapChanges = append(x.systemOps.MapChanges, op.values[0])
		}
		return nil
	case op.kind == kindSplit:
		x.systemOps.Split = op.values[0]
		return nil
	case op.kind == kindAudit:
		x.systemOps.Audit = true
		return nil
	case !x.ownsKeys(op):
		return nil
	case op.id != nil:
		return x.executeIdempotent(op)
	}
	_, err := x.write(op)
	return err
}

// ownsKeys reports whether the shard has the slots of all keys of op. A split may have moved some after the operation
// was proposed.
func (x *execution) ownsKeys(op *operation) bool {
	for _, key := range op.keys {
		if x.shard.Slots == nil || !x.shard.Slots.Contains(slot.Of(key)) {
			return false
		}
	}
	return true
}

// write dispatches a write command of a legacy log entry by its kind. No client waits for the reply: it is only needed
// if the operation has a request id, with which it is stored.
func (x *execution) write(op *operation) (reply, error) {
	switch op.kind {
	case kindSet:
		return x.set(op)
	case kindMSet:
		for i, key := range op.keys {
			x.put(key, op.values[i])
		}
		return replyOK, nil
	case kindDel:
		return x.del(op)
	case kindIncrBy:
		return x.incrBy(op)
	case kindAppend:
		return x.append(op)
	case kindSetNX:
		_, found, err := x.lookup(op.keys[0])
		if err != nil || found {
			return integer(0), err
		}
		x.put(op.keys[0], op.values[0])
		return integer(1), nil
	case kindSetIf:
		return x.setIf(op)
	case kindDelIf:
		return x.delIf(op)
	default:
		return nil, fmt.Errorf("operation of unknown kind %d", op.kind)
	}
}

// set applies SET [NX | XX] [GET] from a legacy log entry. The reply is only needed if the operation has a request id,
// with which it is stored.
func (x *execution) set(op *operation) (reply, error) {
	if op.flags == 0 {
		x.put(op.keys[0], op.values[0])
		return replyOK, nil
	}
	old, found, err := x.lookup(op.keys[0])
	if err != nil {
		return nil, err
	}
	set := (op.flags&flagNX == 0 || !found) && (op.flags&flagXX == 0 || found)
	if set {
		x.put(op.keys[0], op.values[0])
	}
	switch {
	case op.flags&flagGet != 0 && found:
		if op.id == nil {
			return nil, nil // the reply is not stored, and may be large
		}
		return bulk(old.payload), nil
	case op.flags&flagGet != 0 || !set:
		return replyNil, nil
	default:
		return replyOK, nil
	}
}

// del applies DEL from a legacy log entry, and returns the number of deleted keys as the reply.
func (x *execution) del(op *operation) (reply, error) {
	n := int64(0)
	for _, key := range op.keys {
		_, found, err := x.lookup(key)
		if err != nil {
			return nil, err
		}
		if found { // a repeated key was removed before and is no longer found
			x.remove(key)
			n++
		}
	}
	return integer(n), nil
}

// incrBy applies INCR, DECR, INCRBY or DECRBY from a legacy log entry. An absent key counts as zero. A value that is
// not an integer, or an overflow, yields an error reply; the Go error is for storage failures.
func (x *execution) incrBy(op *operation) (reply, error) {
	old, found, err := x.lookup(op.keys[0])
	if err != nil {
		return nil, err
	}
	n := int64(0)
	if found {
		var ok bool
		if n, ok = parseInteger(old.payload); !ok {
			return errNotInteger, nil
		}
	}
	if (op.delta > 0 && n > math.MaxInt64-op.delta) || (op.delta < 0 && n < math.MinInt64-op.delta) {
		return errOverflow, nil
	}
	n += op.delta
	x.put(op.keys[0], strconv.AppendInt(nil, n, 10))
	return integer(n), nil
}

// parseInteger parses an integer in exactly the form in which strconv writes it.
func parseInteger(b []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil {
		return 0, false
	}
	var buf [20]byte
	return n, bytes.Equal(strconv.AppendInt(buf[:0], n, 10), b)
}

// append applies APPEND from a legacy log entry, and returns the new length as the reply. op.delta carries the
// configured limit for the size of the result, so that all replicas decide alike; zero means maxValueBytes.
func (x *execution) append(op *operation) (reply, error) {
	old, _, err := x.lookup(op.keys[0])
	if err != nil {
		return nil, err
	}
	limit := int64(maxValueBytes)
	if op.delta > 0 {
		limit = min(limit, op.delta)
	}
	if int64(len(old.payload)+len(op.values[0])) > limit {
		return errTooLong, nil
	}
	value := append(old.payload, op.values[0]...)
	x.put(op.keys[0], value)
	return integer(int64(len(value))), nil
}

// setIf applies KATA SET, a conditional write, from a legacy log entry. The reply says whether the condition held, and
// has the key's revision afterwards.
func (x *execution) setIf(op *operation) (reply, error) {
	if op.flags != 0 {
		old, found, err := x.lookup(op.keys[0])
		if err != nil {
			return nil, err
		}
		if !conditionHolds(op, &old, found) {
			return conditionalReply(0, old.revision), nil
		}
	}
	x.put(op.keys[0], op.values[0])
	return conditionalReply(1, x.revision()), nil
}

// delIf applies KATA DEL, a conditional delete, from a legacy log entry. The reply says whether the key existed and was
// deleted, and has the key's revision afterwards: zero if it is absent.
func (x *execution) delIf(op *operation) (reply, error) {
	old, found, err := x.lookup(op.keys[0])
	if err != nil {
		return nil, err
	}
	if !found || !conditionHolds(op, &old, found) {
		return conditionalReply(0, old.revision), nil
	}
	x.remove(op.keys[0])
	return conditionalReply(1, 0), nil
}

// conditionHolds checks op's condition against the record of its key. An absent key has revision 0, which no condition
// can have.
func conditionHolds(op *operation, old *record, found bool) bool {
	switch {
	case op.flags&flagNX != 0:
		return !found
	case op.flags&flagXX != 0:
		return found
	case op.flags&flagRevision != 0:
		return old.revision == katakv.Revision(op.delta)
	default:
		return true
	}
}
