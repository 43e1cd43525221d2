package keyspace

import (
	"hash/crc32"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// listing executes KEYS, SCAN, DBSIZE, RANDOMKEY and FLUSHDB for a script or transaction that runs on a workspace. It
// asks the shards one after the other, and corrects their answers by what the workspace has written.
//
// The answers are not validated at commit, which would need locks on all slots. So a listing has the isolation of the
// same command outside a script: it has every key that exists from start to end, and a key that another client creates
// or deletes meanwhile may or may not be in it.
type listing struct {
	tx    command.Tx
	slots slot.Range
}

// maxScanShards is how many answers of shards one SCAN collects at most if it finds too few keys.
const maxScanShards = 16

// errNotAnswered ends a run that lacks an answer. The run is discarded, and repeated once the answer has arrived.
var errNotAnswered = katakv.Errorf(katakv.CodeInternal, "a shard has not answered yet")

// newListing returns a listing of the keys that may match a pattern; nil matches all. It returns false if the command
// must walk its own shard instead. If the operation still runs on a shard, the listing's first request refuses it, and
// the node repeats it on a workspace.
func newListing(tx command.Tx, pattern []byte) (listing, bool) {
	if only, ok := onlySlot(tx.Database(), pattern); ok {
		return listing{tx, slot.Range{First: only, Last: only}}, tx.Reach() == command.AllShards
	}
	return listing{tx, slot.All}, tx.Reach() != command.OneSlot
}

// onlySlot returns the slot of all keys of a database that match a pattern, if there is one.
func onlySlot(database uint8, pattern []byte) (katakv.Slot, bool) {
	if database != 0 {
		return slot.In(database, nil), true
	}
	only, known := syntax.SlotOfPattern(pattern)
	return only, known && pattern != nil
}

// ask returns one shard's page of keys, for a cross-shard script or transaction. If the reply has not been fetched yet,
// it returns errNotAnswered: this run is discarded, and repeated once the reply has arrived. A shard's error refuses
// the whole operation, except for a result that is too large, which fails only the command.
func (l listing) ask(op command.Operation) (KeyPage, *katakv.Error) {
	op.DB = l.tx.Database()
	reply, answered := l.tx.Ask(op)
	if !answered {
		return KeyPage{}, errNotAnswered
	}
	if reply.Kind == command.ReplyError {
		if reply.Err.Code != katakv.CodeTooLarge {
			l.tx.Refuse(reply.Err) // keeps the code, by which clients know whether to retry
		}
		return KeyPage{}, reply.Err
	}
	page, err := DecodeKeyPage(&reply)
	if err != nil {
		return page, katakv.Errorf(katakv.CodeInternal, "%v", err)
	}
	return page, nil
}

// askAll sends a request to each shard in the listing's slots, in slot order, and joins the pages of keys. Each reply
// says at which slot the next request starts. The script is run again for each missing reply, and finds earlier replies
// by their requests. So a request must not depend on the keys in earlier replies, which may expire between runs: each
// run would send a new one.
func (l listing) askAll(operationFor func(rest slot.Range) command.Operation) (all KeyPage, err *katakv.Error) {
	for next := uint64(l.slots.First); next <= uint64(l.slots.Last); {
		page, err := l.ask(operationFor(slot.Range{First: katakv.Slot(next), Last: l.slots.Last}))
		if err != nil {
			return all, err
		}
		if page.Next <= next {
			return all, katakv.Errorf(katakv.CodeInternal, "the listing of slot %d makes no progress", next)
		}
		all.Keys, all.Count, next = append(all.Keys, page.Keys...), all.Count+page.Count, page.Next
		if len(all.Keys) > katakv.MaxReplyBytes {
			return all, tooManyKeys(katakv.MaxReplyBytes)
		}
	}
	return all, nil
}

// withOwnWrites lets a cross-shard script see its own writes in a list of keys from the shards, which do not have those
// writes yet. It returns the listed keys that the workspace has not written, then the written keys that exist and are
// wanted.
func (l listing) withOwnWrites(listed KeyList, wanted func(key []byte, v command.KeyInfo) bool) (keys [][]byte) {
	var created [][]byte
	written := make(map[string]bool)
	l.tx.WrittenKeys(func(key []byte, _ bool, now command.KeyInfo) {
		if written[string(key)] = true; now.Found() && wanted(key, now) {
			created = append(created, key)
		}
	})
	for key := range listed.All() {
		if !written[string(key)] {
			keys = append(keys, key)
		}
	}
	return append(keys, created...)
}

// keys executes KEYS for a cross-shard script or transaction: it returns the matching keys of all shards, corrected by
// the workspace's own writes.
func (l listing) keys(pattern []byte) ([][]byte, *katakv.Error) {
	page, err := l.askAll(func(rest slot.Range) command.Operation {
		return ListRange(rest, pattern, katakv.MaxReplyBytes, math.MaxInt)
	})
	if err != nil && err.Code == katakv.CodeTooLarge {
		err = tooManyKeys(katakv.MaxReplyBytes)
	}
	if err != nil {
		return nil, err
	}
	return l.withOwnWrites(page.Keys, func(k []byte, _ command.KeyInfo) bool { return syntax.Matches(pattern, k) }), nil
}

// size returns the number of keys on all shards, plus those that the workspace has created, minus those that it has
// deleted.
func (l listing) size() (int64, *katakv.Error) {
	page, err := l.askAll(CountRange)
	l.tx.WrittenKeys(func(_ []byte, existed bool, now command.KeyInfo) {
		page.Count += command.FlagReply(now.Found()).Int - command.FlagReply(existed).Int
	})
	return max(page.Count, 0), err
}

// scan returns one page of a SCAN for a cross-shard script or transaction, and the cursor of the next page. o.Cursor
// includes the slot. It reads shard after shard until it has enough keys or maxScanShards replies. Keys that the
// workspace has written are included if their cursors lie in the page's range.
func (l listing) scan(o ScanOptions) (keys [][]byte, next uint64, err *katakv.Error) {
	from, end := o.Cursor, ScanCursor(int(l.slots.Last)+1, 0)
	var listed KeyList
	for asked := 0; o.Cursor < end && asked < maxScanShards && o.Count > 0 && len(listed) < maxScanBytes; asked++ {
		// Try a scan with a read limit first, and one without only if that cannot advance the cursor.
		page, err := l.ask(o.ScanRange(l.slots.Last, true))
		if err == nil && page.Next == o.Cursor {
			page, err = l.ask(o.ScanRange(l.slots.Last, false))
		}
		if err != nil {
			return nil, 0, err
		}
		listed, o.Count, o.Cursor = append(listed, page.Keys...), o.Count-int(page.Count), page.Next
	}
	keys = l.withOwnWrites(listed, func(key []byte, v command.KeyInfo) bool {
		at := ScanCursor(int(slot.In(l.tx.Database(), key)), crc32.Checksum(key, castagnoli))
		return from <= at && at < o.Cursor && o.selects(key, v)
	})
	if o.Cursor >= end {
		return keys, ScanEnd, nil
	}
	return keys, o.Cursor, nil
}

// randomKey executes RANDOMKEY for a cross-shard script or transaction. It scans from a random cursor, wraps around to
// the start if no key follows, and picks a key of the first page that has any. It returns nil if the database is empty.
func (l listing) randomKey() ([]byte, *katakv.Error) {
	first := ScanCursor(int(l.slots.First), 0)
	for _, cursor := range []uint64{first + l.tx.Random()%ScanCursor(l.slots.Len(), 0), first} {
		for cursor < ScanEnd {
			keys, next, err := l.scan(ScanOptions{Cursor: cursor, Count: defaultCount, Pattern: []byte("*")})
			if err != nil || len(keys) > 0 {
				return pickKey(l.tx, keys), err
			}
			cursor = next
		}
	}
	return nil, nil
}

func pickKey(tx command.Tx, keys [][]byte) []byte {
	if len(keys) == 0 {
		return nil
	}
	return keys[tx.Random()%uint64(len(keys))]
}

// flush executes FLUSHDB for a cross-shard script or transaction. It lists the keys and deletes them one by one, so
// that the transaction locks and validates them like any others.
func (l listing) flush() *katakv.Error {
	keys, err := l.keys([]byte("*"))
	for _, key := range keys {
		if l.tx.Exists(key) {
			l.tx.Delete(key)
		}
	}
	return err
}
