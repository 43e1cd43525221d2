package internode

import (
	"encoding/binary"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Below feature.KeyRanges, nodes scan only by prefix and in stored order, with the command in this file. Its reply is
// an array of the next slot and start, then key, revision and value of each record. For a collection, the value is an
// array of the number of its type and its size. The last element holds the expiry of each record in eight bytes.

var _ = Commands.AddInternal(&command.Spec{
	Name: "page", Arity: -4, Flags: command.SpecReadOnly, Target: command.TargetSlot, Options: syntax.CheckSlot(1),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		first, _ := syntax.ParseInt(args[1])
		keys := keyrange.Range{Prefix: args[2]}
		scan := Scan{
			Slots: keys.Slots(tx.Database()), Bounds: keys.Bounds(), Order: keyrange.Stored, Start: args[3],
			Count: PageRecords, Bytes: PageBytes, ValuesBelow: math.MaxInt32, OnlyStrings: true,
		}
		scan.Slots.First = katakv.Slot(first)
		scan.Slots.Last = max(scan.Slots.Last, scan.Slots.First)
		page := tx.Internode().(Shard).Page(scan)
		return page.previousReply()
	},
})

// PreviousScan is [Scan.Operation] below feature.KeyRanges. Decode its reply with [DecodePreviousPage].
func PreviousScan(database uint8, first katakv.Slot, prefix, start []byte) command.Operation {
	op := command.New("page", syntax.Number(first), prefix, start, []byte("expiry"))
	op.DB = database
	return op
}

// previousHeader is the number of elements before the records.
const previousHeader = 2

func (p *Page) previousReply() command.Reply {
	records, _ := p.Records() // this node has packed them
	array := make([]command.Reply, 0, previousHeader+3*len(records)+1)
	array = append(array, command.IntReply(int64(p.Next)), command.BulkReply(p.Start))
	times := make([]byte, 0, 8*len(records))
	for i := range records {
		r := &records[i]
		value := command.BulkReply(r.Value)
		if r.Type != "" {
			value = command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
				command.IntReply(int64(command.TypeNamed(r.Type))), command.IntReply(int64(r.Size)),
			}}
		}
		array = append(array, command.BulkReply(r.Key), command.RevisionReply(r.Revision), value)
		times = binary.BigEndian.AppendUint64(times, uint64(r.ExpireAt))
	}
	return command.Reply{Kind: command.ReplyArray, Array: append(array, command.BulkReply(times))}
}

// DecodePreviousPage is [DecodePage] for the reply to a [PreviousScan].
func DecodePreviousPage(r *command.Reply) (Page, error) {
	a := r.Array
	if r.Kind != command.ReplyArray || len(a) < previousHeader || (len(a)-previousHeader)%3 != 1 ||
		a[0].Kind != command.ReplyInt || a[0].Int < 0 || a[0].Int > katakv.SlotCount || a[1].Kind != command.ReplyBulk {
		return Page{}, command.Malformed("reply of kind %d is no page", r.Kind)
	}
	page := Page{Next: int(a[0].Int), Start: a[1].Bulk}
	last := &a[len(a)-1]
	a = a[previousHeader : len(a)-1]
	times := last.Bulk
	if last.Kind != command.ReplyBulk || len(times) != 8*(len(a)/3) {
		return Page{}, command.Malformed("times of a page")
	}
	for ; len(a) > 0; a = a[3:] {
		revision, err := a[1].Revision()
		record := keyrange.Record{Key: a[0].Bulk, Revision: revision}
		if err != nil || a[0].Kind != command.ReplyBulk || !decodeValue(&a[2], &record) {
			return Page{}, command.Malformed("record of a page")
		}
		record.ExpireAt, times = int64(binary.BigEndian.Uint64(times)), times[8:]
		isLargeAndAlone := len(record.Value) > PageBytes && page.Count == 0 && len(times) == 0
		if isLargeAndAlone {
			page.Large, record.Value = record.Value, nil
		}
		page.Packed = record.Append(page.Packed)
		page.Count++
	}
	return page, nil
}

// decodeValue decodes the value of one key in a listing into record: a bulk for a string, or an array of type and
// element count for a collection. It returns false for any other reply.
func decodeValue(r *command.Reply, record *keyrange.Record) bool {
	a := r.Array
	switch {
	case r.Kind == command.ReplyBulk:
		record.Size, record.Value = len(r.Bulk), r.Bulk
		if record.Value == nil {
			record.Value = []byte{}
		}
		return true
	case r.Kind != command.ReplyArray || len(a) != 2 || a[0].Kind != command.ReplyInt ||
		a[1].Kind != command.ReplyInt ||
		!command.IsCollection(a[0].Int) || a[1].Int < 0: // a stream may be empty
		return false
	}
	record.Type, record.Size = command.Type(a[0].Int).String(), int(a[1].Int)
	return true
}
