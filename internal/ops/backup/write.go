package backup

import (
	"fmt"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
)

// Writes returns the commands that write the chosen records of a frame, and the counts for when they have been
// executed. It leaves out keys that have expired at now, in milliseconds since 1970. A collection's chunks after the
// first are always written, because another node, at another time, may have found the first chunk unexpired. Without
// the first chunk they change nothing. The commands share the memory of the frame.
func (f Frame) Writes(choice Choice, now int64) ([]command.Operation, Written, error) {
	var operations []command.Operation
	written := Written{Databases: make(map[uint8]int64), Expiring: make(map[uint8]int64)}
	var failure error
	err := f.Records(func(r Record) {
		switch {
		case failure != nil, choice.One && r.Database != choice.From:
			return
		case r.ExpireAt != 0 && r.ExpireAt <= now && !continues(&r):
			if r.Ends {
				written.Expired++
			}
			return
		case choice.One:
			r.Database = choice.Into
		}
		if r.Database > slot.Single {
			failure = fmt.Errorf("a record has the invalid database %d", r.Database)
			return
		}
		op, err := set(&r)
		if err != nil {
			failure = err
			return
		}
		operations = append(operations, op)
		written.Bytes += int64(len(r.Key) + len(r.Value))
		if !r.Ends {
			return
		}
		written.Records++
		written.Databases[r.Database]++
		if r.ExpireAt != 0 {
			written.Expiring[r.Database]++
		}
	})
	if err == nil {
		err = failure
	}
	return operations, written, err
}

// Batches divides the operations of [Frame.Writes] into two batches for a restore. The second has the last chunks of
// collections, which make them visible, and the first has everything else. Execute the second only if all of the first
// has succeeded: a shard continues after a command that it has rejected, so a last chunk in the same batch could make a
// collection with a gap visible.
func Batches(operations []command.Operation) [][]command.Operation {
	var first, completing []command.Operation
	for i := range operations {
		if patch.CompletesCollection(&operations[i]) {
			completing = append(completing, operations[i])
		} else {
			first = append(first, operations[i])
		}
	}
	return [][]command.Operation{first, completing}
}

var wordSet, wordExpireAt = []byte("SET"), []byte("PXAT")

// set returns the operation that restores one backup record into its database: SET for a string, with PXAT if it
// expires, or the operation that adds a chunk to a collection.
func set(r *Record) (command.Operation, error) {
	if len(r.Key) > katakv.MaxKeyBytes {
		return command.Operation{}, fmt.Errorf("a key of %d bytes is too long", len(r.Key))
	}
	if r.Collects {
		op := patch.AddChunk(r.Key, r.Value, r.ExpireAt)
		op.DB = r.Database
		return op, nil
	}
	args := [][]byte{wordSet, r.Key, r.Value}
	if r.ExpireAt != 0 {
		args = append(args, wordExpireAt, strconv.AppendInt(nil, r.ExpireAt, 10))
	}
	op, refused := command.Parse(args)
	if refused != nil {
		return op, refused
	}
	op.DB = r.Database
	return op, nil
}
