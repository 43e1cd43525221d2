package internode

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A usual page has up to PageRecords, whose keys and values take up to PageBytes. A core reads that in a millisecond.
const (
	PageRecords = 1024
	PageBytes   = 256 << 10
)

// Scan asks one shard for a [Page]: the first records within some bounds, in some order.
type Scan struct {
	// The shard of Slots.First answers, for as many of the slots as it has.
	Slots slot.Range
	// Bounds must not be empty.
	keyrange.Bounds
	Order keyrange.Order
	// Start is where a scan in stored order continues in the first slot: [Page.Start], or a result of [StartAfter].
	Start []byte
	// Count limits the records of the page, and Bytes their keys and values. The first record may exceed Bytes.
	Count, Bytes int
	// Values of ValuesBelow bytes or more are left out. Zero leaves out all.
	ValuesBelow int
	// OnlyStrings also leaves out the texts of JSON documents. It is set only for a node of the previous release.
	OnlyStrings bool
}

// ScanOfKey returns the scan for the record of one key, with its value.
func ScanOfKey(database uint8, key []byte) Scan {
	home := slot.In(database, key)
	return Scan{
		Slots: slot.Range{First: home, Last: home}, Bounds: keyrange.Only(key), Count: 1, Bytes: 1,
		ValuesBelow: katakv.MaxValueBytes + 1,
	}
}

// StartAfter returns the [Scan].Start that resumes a listing after the key. In database 0 that is the next possible
// key. Other databases are in hash order, so there it is the key itself, after a marker byte.
func StartAfter(database uint8, key []byte) []byte {
	if database == 0 {
		return slices.Concat(key, []byte{0})
	}
	return slices.Concat([]byte{0}, key) // the marker distinguishes the empty key from no cursor
}

// Sorts reports whether the shard must select and sort the records, because it stores them in another order.
func (s *Scan) Sorts(database uint8) bool {
	isInOrder := s.Slots.Len() == 1
	if database != 0 {
		isInOrder = s.IsOneKey()
	}
	return s.Order != keyrange.Stored && !isInOrder
}

// Both commands execute a [Scan]. One that sorts visits every slot or key, so it runs outside the core.
var (
	rangePageSpec  = scanSpec("rangepage", 0)
	sortedPageSpec = scanSpec("sortedpage", command.SpecCountsKeys)
	_              = Commands.AddInternal(rangePageSpec, sortedPageSpec)
)

var errMalformedScan = katakv.Errorf(katakv.CodeInternal, "a request for a page of keys is malformed")

func scanSpec(name string, flags command.SpecFlags) *command.Spec {
	return &command.Spec{
		Name: name, Arity: 6, Flags: command.SpecReadOnly | flags, Target: command.TargetSlot,
		Options: syntax.CheckSlot(1),
		Exec: func(tx command.Tx, args [][]byte) command.Reply {
			scan, ok := scanOf(args)
			if !ok {
				return command.ErrorReply(errMalformedScan)
			}
			page := tx.Internode().(Shard).Page(scan)
			return page.Reply()
		},
	}
}

// Operation returns the scan as an operation, which keeps its slices. It needs feature.KeyRanges.
func (s *Scan) Operation(database uint8) command.Operation {
	spec := rangePageSpec
	if s.Sorts(database) {
		spec = sortedPageSpec
	}
	head := make([]byte, 0, 16)
	for _, n := range [...]int{int(s.Slots.Last), int(s.Order), s.Count, s.Bytes, s.ValuesBelow} {
		head = binary.AppendUvarint(head, uint64(n))
	}
	args := [][]byte{[]byte(spec.Name), syntax.Number(s.Slots.First), head, s.From, s.To, s.Start}
	return command.Operation{Spec: spec, DB: database, Args: args}
}

// scanOf decodes the arguments of [Scan.Operation], and reports whether they are valid.
func scanOf(args [][]byte) (s Scan, ok bool) {
	first, _ := syntax.ParseInt(args[1])
	d := codec.Decoder{Data: args[2]}
	s.Slots = slot.Range{First: katakv.Slot(first), Last: katakv.Slot(d.Uvarint(katakv.SlotCount - 1))}
	s.Order = keyrange.Order(d.Uvarint(uint64(keyrange.Stored)))
	s.Count = int(d.Uvarint(math.MaxInt32))
	s.Bytes = int(d.Uvarint(math.MaxInt32))
	s.ValuesBelow = int(d.Uvarint(math.MaxInt32))
	s.From, s.Start = args[3], args[5]
	if len(args[4]) > 0 {
		s.To = args[4]
	}
	return s, !d.Failed && s.Slots.First <= s.Slots.Last && s.Count > 0
}

// Page is the result of a [Scan]. In stored order it may have no records although more follow.
type Page struct {
	// Packed has Count records: see [keyrange.Record.Append].
	Packed []byte
	Count  int
	// Large, unless empty, is the value of the only record. It exceeds [Scan.Bytes], and is not copied into Packed.
	Large []byte
	// More says that the shard has more records within the bounds. It applies in ascending and descending order.
	More bool
	// Next is the slot after those that the page covers completely, which may be katakv.SlotCount. In stored order, the
	// next page begins there, at Start.
	Next  int
	Start []byte
}

// pageElements is the length of the reply with a page.
const pageElements = 6

// Reply returns the page as a reply, which keeps its slices.
func (p *Page) Reply() command.Reply {
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.IntReply(int64(p.Next)), command.BulkReply(p.Start), command.FlagReply(p.More),
		command.IntReply(int64(p.Count)), command.BulkReply(p.Packed), command.BulkReply(p.Large),
	}}
}

// DecodePage decodes the reply to [Scan.Operation]. Any other reply is an error that wraps [command.ErrMalformed].
func DecodePage(r *command.Reply) (Page, error) {
	a := r.Array
	if r.Kind != command.ReplyArray || len(a) != pageElements || a[0].Int < 0 || a[0].Int > katakv.SlotCount {
		return Page{}, command.Malformed("reply of kind %d is no page", r.Kind)
	}
	return Page{
		Next: int(a[0].Int), Start: a[1].Bulk, More: a[2].Int != 0, Count: int(a[3].Int), Packed: a[4].Bulk,
		Large: a[5].Bulk,
	}, nil
}

// Records returns the records, which alias the page. An error wraps [command.ErrMalformed].
func (p *Page) Records() ([]keyrange.Record, error) {
	records, err := keyrange.Unpack(p.Packed, p.Count)
	hasLarge := len(p.Large) > 0
	if err != nil || hasLarge && (len(records) != 1 || records[0].Size != len(p.Large)) {
		return nil, command.Malformed("records of a page")
	}
	if hasLarge {
		records[0].Value = p.Large
	}
	return records, nil
}
