package internode

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Scan asks one shard for a [Page] of the records whose keys begin with Prefix. They come in the order of slots, and
// within a slot in the order of keys.
type Scan struct {
	// Slot is where the page begins. The shard that has this slot answers.
	Slot katakv.Slot
	// Start is the first key wanted in Slot. Later slots are read from their first key. In databases other than 0,
	// Start must be a result of [StartAfter].
	Start  []byte
	Prefix []byte
}

// Operation returns the scan as an operation, which keeps its slices.
func (s *Scan) Operation() command.Operation {
	return command.New("page", syntax.Number(s.Slot), s.Prefix, s.Start, []byte("expiry"))
}

// scanOf parses the arguments of a page operation.
func scanOf(args [][]byte) Scan {
	slot, _ := syntax.ParseInt(args[1])
	return Scan{Slot: katakv.Slot(slot), Prefix: args[2], Start: args[3]}
}

// Page is the result of a [Scan]: as many records as a shard reads at a time, perhaps none.
type Page struct {
	Records []kata.Record
	// Next is the slot at which the next page begins, and Start the first key wanted there. When the shard has no more
	// records, Next is the slot after its last one, which may be katakv.SlotCount.
	Next  int
	Start []byte
}

// pageHeader is the number of elements before the records of a page. Each record has three elements.
const pageHeader = 2

// Reply returns the page as a reply, which keeps its slices. It is an array of the next slot and start, then key,
// revision and value of each record. For a collection, the value is an array of the number of its type and its number
// of elements. The last element holds the expiry of each record in eight bytes.
func (p *Page) Reply() command.Reply {
	array := make([]command.Reply, 0, pageHeader+3*len(p.Records)+1)
	array = append(array, command.IntReply(int64(p.Next)), command.BulkReply(p.Start))
	for i := range p.Records {
		r := &p.Records[i]
		value := command.BulkReply(r.Value)
		if r.Type > command.TypeString {
			value = command.Reply{
				Kind:  command.ReplyArray,
				Array: []command.Reply{command.IntReply(int64(r.Type)), command.IntReply(int64(r.Elements))},
			}
		}
		array = append(array, command.BulkReply(r.Key), command.RevisionReply(r.Revision), value)
	}
	times := make([]byte, 0, 8*len(p.Records))
	for i := range p.Records {
		times = binary.BigEndian.AppendUint64(times, uint64(p.Records[i].ExpireAt))
	}
	array = append(array, command.BulkReply(times))
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

// DecodePage decodes a shard's reply to a [Scan], one page of a key listing. After the header come three elements for
// each record. One further element holds the expiry times of all records, in eight bytes each. Any other
// reply is an error that wraps [command.ErrMalformed].
func DecodePage(r *command.Reply) (Page, error) {
	a := r.Array
	if r.Kind != command.ReplyArray || len(a) < pageHeader || (len(a)-pageHeader)%3 != 1 ||
		a[0].Kind != command.ReplyInt || a[0].Int < 0 || a[0].Int > katakv.SlotCount || a[1].Kind != command.ReplyBulk {
		return Page{}, command.Malformed("reply of kind %d is no page", r.Kind)
	}
	page := Page{Next: int(a[0].Int), Start: a[1].Bulk, Records: make([]kata.Record, 0, len(a)/3)}
	last := &a[len(a)-1]
	a = a[pageHeader : len(a)-1]
	times := last.Bulk
	if last.Kind != command.ReplyBulk || len(times) != 8*(len(a)/3) {
		return Page{}, command.Malformed("times of a page")
	}
	for ; len(a) > 0; a = a[3:] {
		revision, err := a[1].Revision()
		record := kata.Record{Key: a[0].Bulk, Revision: revision}
		if err != nil || a[0].Kind != command.ReplyBulk || !decodeValue(&a[2], &record) {
			return Page{}, command.Malformed("record of a page")
		}
		record.ExpireAt, times = int64(binary.BigEndian.Uint64(times)), times[8:]
		page.Records = append(page.Records, record)
	}
	return page, nil
}

// decodeValue decodes the value of one key in a listing into record: a bulk for a string, or an array of type and
// element count for a collection. It returns false for any other reply.
func decodeValue(r *command.Reply, record *kata.Record) bool {
	a := r.Array
	switch {
	case r.Kind == command.ReplyBulk:
		record.Value = r.Bulk
		return true
	case r.Kind != command.ReplyArray || len(a) != 2 || a[0].Kind != command.ReplyInt ||
		a[1].Kind != command.ReplyInt ||
		!command.IsCollection(a[0].Int) || a[1].Int < 0: // a stream may be empty
		return false
	}
	record.Type, record.Elements = command.Type(a[0].Int), int(a[1].Int)
	return true
}
