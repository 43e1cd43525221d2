package kv

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// readEntries fills a page with entries of the history: for each its index (uvarint), length (uvarint) and payload. An
// entry that would overfill the page is left for the next one, so a page is never larger than the largest entry.
func (t *tx) readEntries(q *cdc.Query, timelines Timelines, page *cdc.Page) {
	var left katakv.Index
	add := func(index katakv.Index, payload []byte) bool {
		if len(page.Changes) > 0 && len(page.Changes)+len(payload) > q.MaxBytes {
			left = index
			return false
		}
		page.Changes = command.AppendBytes(binary.AppendUvarint(page.Changes, uint64(index)), payload)
		return true
	}
	var err error
	page.Timeline, page.Next, err = ReadTimeline(t.reader, t.shard.shard, timelines, q.From, q.MaxBytes, add)
	if left != 0 {
		page.Next = left
	}
	if page.Kept = !errors.Is(err, ErrHistoryGone); page.Kept {
		t.fail(err, "read the history")
	}
	if !t.addToReply(min(len(page.Changes), maxOperationReplyBytes)) {
		page.Changes = nil
	}
}

// EachEntry calls visit for the entries in the answer to a [cdc.Query] with Entries, until visit returns an
// error. The payloads alias the page.
func EachEntry(page *cdc.Page, visit func(index katakv.Index, payload []byte) error) error {
	for r := (reader{data: page.Changes}); len(r.data) > 0; {
		index, payload := katakv.Index(r.uvarint(1<<64-1)), r.bytes()
		if r.failed {
			return fmt.Errorf("page of the history in %d bytes is cut short", len(page.Changes))
		}
		if err := visit(index, payload); err != nil {
			return err
		}
	}
	return nil
}

// SplitOf decodes an entry for which [IsSplit] is true.
func SplitOf(payload []byte) (*Split, error) {
	e, err := takeEntryHead(payload)
	if err != nil {
		return nil, err
	}
	return decodeSplit(e.data)
}
