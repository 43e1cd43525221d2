package kv

import (
	"bytes"
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// maxPageMisses limits the keys outside its bounds that a page in stored order passes in database 0, because the
	// core may read it while other shards wait. Every other one costs a seek.
	maxPageMisses = 2 * maxBriefKeys / keysPerSeek
	// maxGuessedPageBytes limits the buffer that a page gets for records that it has not found yet.
	maxGuessedPageBytes = 32 << 10
)

// errScanBesideWrites refuses a scan in an entry with writes, which would have to include unapplied writes. No client
// needs that.
var errScanBesideWrites = &katakv.Error{
	Code:    katakv.CodeUnsupported,
	Message: "a scan cannot follow writes to the same shard in one batch: send it by itself",
}

// Page implements [internode.Shard].
func (it internodeTx) Page(scan internode.Scan) internode.Page {
	t := it.tx
	sorts := scan.Sorts(t.database)
	if t.database != 0 {
		scan.Slots = keyrange.Range{}.Slots(t.database)
	}
	if !t.ownsSlot(scan.Slots.First) {
		return internode.Page{}
	}
	if t.mode != modeRead {
		t.refuse(errScanBesideWrites)
		return internode.Page{}
	}
	scan.Slots.Last = min(scan.Slots.Last, t.shard.meta.Slots.Last)
	s := scanner{Scan: scan, read: &t.read, page: internode.Page{Next: int(scan.Slots.Last) + 1}}
	// Expiry checks may set needsLater, which refers a read to the leader. A scan uses the replica's own time, so the
	// flag is restored.
	late := t.clock.needsLater
	var err error
	switch {
	case sorts:
		err = s.readAndSort()
	case scan.Order != keyrange.Stored:
		err = s.readInOrder()
	case t.database == 0:
		err = s.readSlots()
	default:
		err = s.readDatabase()
	}
	t.clock.needsLater = late
	t.fail(err, "scan keys")
	t.meter.own += s.bytes
	return s.page
}

// scanner reads one page of a scan.
type scanner struct {
	internode.Scan
	read *keyReader

	page internode.Page
	// bytes is the size of the keys and values in the page.
	bytes int
	// target is the engine key at which the next key within the bounds may be.
	target []byte
}

// spanOf returns the engine keys of database 0 from the lower bound in the first slot to the upper bound in the last.
func (s *scanner) spanOf(slots slot.Range) engine.Span {
	span := layout.SlotSpan(layout.PrefixRecord, slots)
	span.Start = append(span.Start, s.From...)
	if s.To != nil {
		span.End = layout.AppendRecordKeyAt(nil, 0, slots.Last, s.To)
	}
	return span
}

// readInOrder reads keys that are stored in key order: those of one slot of database 0, or one key of another.
func (s *scanner) readInOrder() error {
	span := s.spanOf(s.Slots)
	if s.read.database != 0 {
		key := layout.AppendRecordKey(nil, s.read.database, s.From)
		span = engine.Span{Start: key, End: engine.Successor(key)}
	}
	if s.Order == keyrange.Descending {
		return s.read.view.reader.ScanDown(span, s.take)
	}
	return s.read.view.reader.Scan(span, s.take)
}

// readSlots reads database 0 in stored order.
func (s *scanner) readSlots() error {
	span, misses := s.spanOf(s.Slots), 0
	if string(s.Start) > string(s.From) {
		span.Start = append(span.Start[:layout.SlotKeyBytes], s.Start...)
	}
	return engine.ScanSkipping(s.read.view.reader, span, func(engineKey, data []byte) (goOn bool) {
		key := layout.ClientKey(engineKey)
		if s.Contains(key) {
			goOn = s.take(engineKey, data)
		} else {
			misses++
			goOn = misses < maxPageMisses
		}
		if !goOn {
			s.page.Next, s.page.Start = int(layout.SlotOf(engineKey)), bytes.Clone(key)
		}
		return goOn
	}, s.skip)
}

// skip implements [engine.Skip] for database 0, so that a scan jumps over the keys outside the bounds. As in
// [walker.skip], it tries one step before it seeks.
func (s *scanner) skip(engineKey []byte) []byte {
	if string(engineKey) < string(s.target) {
		return s.target
	}
	at, key := layout.SlotOf(engineKey), layout.ClientKey(engineKey)
	if s.Contains(key) {
		return nil
	}
	if s.EndsBy(key) {
		at++
	}
	s.target = layout.AppendRecordKeyAt(s.target[:0], 0, at, s.From)
	return nil
}

// readDatabase reads a database other than 0 in stored order. The page ends after maxBriefKeys, even if it is empty.
func (s *scanner) readDatabase() error {
	database, home := s.read.database, s.Slots.First
	span := layout.DatabaseSpan(layout.PrefixRecord, database, home)
	if len(s.Start) > 0 {
		span.Start = engine.Successor(layout.AppendRecordKey(nil, database, s.Start[1:]))
	}
	var last []byte
	visited := 0
	return s.read.view.reader.Scan(span, func(engineKey, data []byte) bool {
		key := layout.ClientKey(engineKey)
		goOn := visited < maxBriefKeys
		if goOn && s.Contains(key) {
			goOn = s.take(engineKey, data)
		}
		if !goOn {
			s.page.Next, s.page.Start = int(home), internode.StartAfter(database, last)
		}
		last = append(last[:0], key...)
		visited++
		return goOn
	})
}

// take adds a stored record to the page, unless it is hidden. It returns false if the record does not fit, or the scan
// has failed. The first record always fits, so that a listing makes progress.
func (s *scanner) take(engineKey, data []byte) bool {
	stored, visible := s.decode(engineKey, data)
	if !visible {
		return s.read.refusal == nil
	}
	size := len(layout.ClientKey(engineKey))
	if s.showsValue(&stored) {
		size += stored.Size
	}
	if !s.fits(s.page.Count, s.bytes+size) {
		s.page.More = true
		return false
	}
	record := s.recordOf(engineKey, &stored)
	if len(record.Value) > s.Bytes && stored.Kind == layout.KindLong { // it is in memory of its own
		s.page.Large, record.Value = record.Value, nil
	}
	if s.page.Count == 0 {
		guess := (min(size, s.Bytes) + keyrange.UsualOverhead) * s.Count
		s.page.Packed = make([]byte, 0, min(guess, maxGuessedPageBytes))
	}
	s.page.Packed = record.Append(s.page.Packed)
	s.page.Count++
	s.bytes += size
	return s.read.refusal == nil
}

// fits reports whether a page with count records may take another, which brings its size to bytes.
func (s *scanner) fits(count, bytes int) bool {
	return count == 0 || count < s.Count && bytes <= s.Bytes
}

// decode returns a stored record, and whether clients see it. A damaged one refuses the scan.
func (s *scanner) decode(engineKey, data []byte) (stored layout.Record, visible bool) {
	key := layout.ClientKey(engineKey)
	if command.IsStaging(key) {
		return stored, false
	}
	stored, err := s.read.view.decodeRecord(data)
	if err != nil {
		s.read.refuseDamaged(key, err)
		return stored, false
	}
	expired := stored.ExpiredAt(s.read.Now()) || s.read.allFieldsExpired(key, layout.SlotOf(engineKey), &stored)
	return stored, !expired
}

// showsValue reports whether the page has the value of a record: a string or a JSON document that is small enough.
func (s *scanner) showsValue(r *layout.Record) bool {
	isText := !r.IsCollection() || !s.OnlyStrings && r.DataType().WholeText != nil
	return isText && r.Size < s.ValuesBelow
}

// recordOf returns a stored record as the page shows it. The result may alias the engine's memory.
func (s *scanner) recordOf(engineKey []byte, r *layout.Record) keyrange.Record {
	key := layout.ClientKey(engineKey)
	record := keyrange.Record{Key: key, Revision: r.Revision, ExpireAt: r.ExpireAt, Size: r.Size}
	if r.IsCollection() {
		record.Type = r.ValueType().String()
	}
	switch at := layout.SlotOf(engineKey); {
	case !s.showsValue(r):
	case r.IsCollection():
		record.Value = s.textOf(key, at, r)
	case r.Kind == layout.KindLong:
		record.Value = s.read.readLong(key, at, r, 0, r.Size)
	case r.Size == 0:
		record.Value = []byte{}
	default:
		record.Value = r.Payload
	}
	return record
}

// textOf returns the text of a JSON document. It does not look the key up, which would wait for a lock on it.
func (s *scanner) textOf(key []byte, at katakv.Slot, r *layout.Record) []byte {
	dataType := r.DataType()
	text, isInHead := dataType.Text(r.Payload)
	if isInHead {
		return text
	}
	return dataType.WholeText(&elements{read: s.read, key: key, kind: r.Kind, slot: at, record: *r, changing: true})
}

// Changes implements [cdc.Shard]. It returns a page of the shard's change log, for CDC and other readers of changes.
// It reads only applied entries, so it is refused in a batch with writes.
func (it internodeTx) Changes(q cdc.Query) command.Reply {
	t := it.tx
	meta := &t.shard.meta
	switch {
	case t.mode != modeRead:
		return command.ErrorReply(errScanBesideWrites)
	case meta.Slots == nil:
		return command.ErrorReply(katakv.Errorf(katakv.CodeInvalid, "%v has no keys", t.shard.shard))
	}
	page, err := history.ReadPage(t.read.view.reader, t.shard.shard, meta, &q)
	if errors.Is(err, history.ErrNoTimeline) {
		return command.ErrorReply(katakv.Errorf(katakv.CodeTryAgain,
			"the new leader of %v has not started its timeline yet: try again", t.shard.shard))
	}
	t.fail(err, "read changes")
	if !q.Entries {
		t.meter.own += len(page.Changes)
	} else if !t.meter.addToReply(min(len(page.Changes), maxOperationReplyBytes)) {
		page.Changes = nil
	}
	return page.Reply(&q)
}
