package kv

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A page is read by the core's goroutine, while other shards wait. It ends at whichever limit is reached first.
const (
	// maxPageBytes limits the keys and values of a page, except for a single record that is larger.
	maxPageBytes = 256 << 10
	// maxPageRecords limits the allocations for a page of tiny records.
	maxPageRecords = 1024
	// maxPageSeeks limits the slots in which a page looks for a prefix. A seek costs some 40 microseconds on Pebble, so
	// a page without a match delays others by little more than a millisecond.
	maxPageSeeks = 32
)

// errScanBesideWrites refuses a scan in an entry with writes, which would have to include unapplied writes. No client
// needs that.
var errScanBesideWrites = &katakv.Error{
	Code:    katakv.CodeUnsupported,
	Message: "a scan cannot follow writes to the same shard in one batch: send it by itself",
}

// Page implements [internode.Shard]. It returns one page of the shard's keys with a prefix, with their values, and the
// cursor for the next page. Keys are sorted only within a slot, so the scan may need a seek in each slot. A page
// therefore ends after maxPageSeeks seeks, even if it is empty.
func (it internodeTx) Page(scan internode.Scan) command.Reply {
	t := it.tx
	if !t.ownsSlot(scan.Slot) {
		return command.Reply{}
	}
	if t.mode != modeRead {
		return command.ErrorReply(errScanBesideWrites)
	}
	last := t.shard.meta.Slots.Last
	s := scanner{read: &t.read, prefix: scan.Prefix, slot: scan.Slot, start: scan.Start}
	lastWanted := last
	// A prefix with a complete hash tag confines all matching keys to one slot.
	if only, ok := slot.OfPrefix(scan.Prefix); ok {
		lastWanted = min(last, only)
		if only > s.slot {
			s.slot, s.start = only, nil
		}
	}
	for seeks := 0; s.slot <= lastWanted && !s.full && seeks < maxPageSeeks && t.failure == nil; seeks++ {
		s.seek(lastWanted)
	}
	if s.slot > lastWanted {
		s.slot, s.start = last+1, nil
	}
	t.meter.own += s.bytes
	s.page.Next, s.page.Start = int(s.slot), s.start
	return s.page.Reply()
}

// scanner reads one page of a scan.
type scanner struct {
	read   *keyReader
	prefix []byte
	// slot and start are where the scan continues.
	slot  katakv.Slot
	start []byte

	page  internode.Page
	bytes int
	full  bool
}

// seek scans the engine from the scanner's cursor, and adds the live keys with the prefix to the page. It stops at the
// first key without the prefix, or when the page is full, and moves the cursor to where the scan continues. If neither
// happens, the cursor moves past the slot last.
func (s *scanner) seek(last katakv.Slot) {
	span := layout.SlotSpan(layout.PrefixRecord, slot.Range{First: s.slot, Last: last})
	span.Start = append(span.Start, s.prefix...)
	if bytes.Compare(s.start, s.prefix) > 0 {
		span.Start = append(span.Start[:layout.SlotKeyBytes], s.start...)
	}
	ended := true
	err := s.read.view.reader.Scan(span, func(engineKey, data []byte) bool {
		at, key := layout.SlotOf(engineKey), layout.ClientKey(engineKey)
		if !bytes.HasPrefix(key, s.prefix) {
			s.skip(at, key)
			ended = false
			return false
		}
		if command.IsStaging(key) {
			return true
		}
		record, err := s.read.view.decodeRecord(data)
		if err != nil {
			s.read.refuseDamaged(key, err)
			return false
		}
		// Expiry checks may set needsLater, which refers a read to the leader. A scan uses the replica's own time, so
		// the flag is restored.
		late := s.read.clock.needsLater
		if record.ExpiredAt(s.read.Now()) || s.read.allFieldsExpired(key, at, &record) {
			s.read.clock.needsLater = late
			return true
		}
		s.read.clock.needsLater = late
		s.take(at, key, &record)
		ended = ended && !s.full
		return !s.full
	})
	s.read.fail(err, fmt.Sprintf("scan from slot %d", s.slot))
	if ended {
		s.slot = last + 1
	}
}

// skip moves from a key without the prefix to the next position where a key may have it.
func (s *scanner) skip(at katakv.Slot, key []byte) {
	if bytes.Compare(key, s.prefix) > 0 {
		at++
	}
	s.slot, s.start = at, nil
}

// take adds a key to the page of a scan: a string with its value, a collection with only its type and number of
// elements. If the page is full, it sets the cursor to this key instead. The first key of a page always fits, so that
// the scan makes progress.
func (s *scanner) take(at katakv.Slot, key []byte, r *layout.Record) {
	size := len(key) + r.Size
	if r.IsCollection() {
		size = len(key)
	}
	if n := len(s.page.Records); n == maxPageRecords || (n > 0 && s.bytes+size > maxPageBytes) {
		s.full = true
		s.slot, s.start = at, bytes.Clone(key)
		return
	}
	s.bytes += size
	next := kata.Record{Key: bytes.Clone(key), Revision: r.Revision, ExpireAt: r.ExpireAt}
	switch {
	case r.IsCollection():
		next.Type, next.Elements = r.ValueType(), r.Size
	case r.Kind == layout.KindLong:
		next.Value = s.read.readLong(key, at, r, 0, r.Size)
	default:
		next.Value = append([]byte{}, r.Payload...)
	}
	s.page.Records = append(s.page.Records, next)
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
