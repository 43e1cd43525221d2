package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// maxChangesValues is the page size beyond which changes are added without their values. The reader must then fetch
// those values separately. An entry may be as large as a message between nodes, and a page never divides it.
const maxChangesValues = 4 << 20

// maxDecodedBytes limits the entries that are decoded for one page of key changes, while other shards wait.
const maxDecodedBytes = 256 << 10

// ErrNoTimeline means that the requested changes cannot be read until the new leader has started its timeline.
var ErrNoTimeline = errors.New("the timeline has not started yet")

// ReadPage answers a CDC or standby query with one page of a shard's change log, which it reads from r. meta is the
// replica's Meta in r. A query may also ask only for the timeline of an index (Locate), or for the current end of the
// log (From is zero). A trimmed position is no error: it clears page.Kept. A position on a timeline that this replica
// does not have, as after a rollback, sets page.Foreign.
func ReadPage(r engine.Reader, shard katakv.ShardID, meta *layout.Meta, q *cdc.Query) (page cdc.Page, err error) {
	page = cdc.Page{Kept: true, Next: q.From, Slots: *meta.Slots}
	// A query without timelines gets the whole log as timeline 0.
	timelines := OnlyTimelineZero()
	if timelines.End = meta.Applied; q.Timelines {
		if timelines, err = ReadTimelines(r, shard, meta.Applied); err != nil {
			return page, err
		}
	}
	switch {
	case q.Locate:
		page.Timeline, _, page.Kept = timelines.At(q.From)
	case q.From == 0:
		page.Timeline, _, page.Kept = timelines.At(meta.Applied)
		page.Kept, page.Next = page.Kept && meta.History.On(), meta.Applied+1
	case !timelines.mayContain(q.From, q.Timeline):
		page.Foreign = true
	default:
		if timelines.End < q.From && q.From <= meta.Applied {
			// A new leader has not started its timeline yet, so its entries cannot be returned. If they contain
			// changes, an empty page would wrongly tell the reader that it has caught up.
			if first, _, err := Kept(r, shard, meta.History, q.From); first != 0 || err != nil {
				return page, cmp.Or(err, ErrNoTimeline)
			}
		}
		b := pageBuilder{query: q}
		add, maxBytes := b.addKeyChanges, maxDecodedBytes
		if q.Entries {
			add, maxBytes = b.addEntry, q.MaxBytes
		}
		page.Timeline, page.Next, err = ReadTimeline(r, shard, timelines, q.From, maxBytes, add)
		page.Changes, page.Next = b.changes, cmp.Or(b.deferred, page.Next)
		if page.Kept = !errors.Is(err, ErrTrimmed); page.Kept {
			return page, errors.Join(err, b.failure)
		}
	}
	return page, nil
}

// pageBuilder collects the content of a page. Its methods report whether the page can take more.
type pageBuilder struct {
	query    *cdc.Query
	changes  cdc.KeyChanges
	deferred katakv.Index // the entry that did not fit, or zero
	failure  error
}

// addEntry adds a raw log entry to a page for a standby cluster, as its index (uvarint), length (uvarint) and payload.
// If the entry does not fit, it is deferred to the next page, and addEntry returns false. The first entry of a page is
// always accepted, so that the reader makes progress.
func (b *pageBuilder) addEntry(index katakv.Index, payload []byte) bool {
	if len(b.changes) > 0 && len(b.changes)+len(payload) > b.query.MaxBytes {
		b.deferred = index // so a page is never larger than the largest entry
		return false
	}
	b.changes = command.AppendBytes(binary.AppendUvarint(b.changes, uint64(index)), payload)
	return true
}

// addKeyChanges decodes a log entry into CDC events, and adds those that pass the query's filters to the page. It
// reports whether the page can take another entry.
func (b *pageBuilder) addKeyChanges(index katakv.Index, payload []byte) bool {
	b.failure = logical.Changes(index, payload, b.query, func(c *cdc.KeyChange) {
		if b.query.Wants(c) {
			// A page cannot end inside an entry. To bound its size, the remaining events omit their values.
			if c.HasValue = c.HasValue && b.query.Values; len(b.changes) >= maxChangesValues {
				c.Dump, c.HasValue = nil, false
			}
			b.changes = b.changes.Append(c)
		}
	})
	return b.failure == nil && len(b.changes) < b.query.MaxBytes
}

// EachEntry decodes the raw log entries that a standby receives in the answer to a [cdc.Query] with Entries. It calls
// visit for each, until visit returns an error. The payloads alias the page.
func EachEntry(page *cdc.Page, visit func(index katakv.Index, payload []byte) error) error {
	for r := (codec.Decoder{Data: page.Changes}); len(r.Data) > 0; {
		index, payload := katakv.Index(r.Uvarint(1<<64-1)), r.Bytes()
		if r.Failed {
			return fmt.Errorf("corrupt history page: truncated entry in %d bytes", len(page.Changes))
		}
		if err := visit(index, payload); err != nil {
			return err
		}
	}
	return nil
}
