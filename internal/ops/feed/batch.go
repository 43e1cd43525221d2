package feed

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// A batch becomes one entry of a shard's log, so its size is limited. From batchBytes on it takes no further
// transaction, and at maxBatchBytes it ends even within a transaction. Tests lower both.
var batchBytes, maxBatchBytes = 1 << 20, 8 << 20

// maxValueBytes is the longest value that an entry gets. Readers can get longer ones with the key.
const maxValueBytes = katakv.DefaultMaxValueBytes

// batch has the entries that are appended to a stream at once, and the feed position after them.
type batch struct {
	entries  cdc.FeedEntries
	position session.Position
	begun    begun
}

// add adds an entry with names and values in turn.
func (b *batch) add(fields ...string) {
	texts := make([][]byte, len(fields))
	for i, text := range fields {
		texts[i] = []byte(text)
	}
	b.entries = b.entries.Append(texts...)
}

// fill converts pages of changes into entries for a CDC stream, and adds them to the batch until it is full. It
// advances the batch's position past them, and returns the pages that are left. A transaction here is the changes of
// one log entry. Its entries must be adjacent in the stream, so one that the previous batch has left unfinished is
// continued before any other shard's changes.
func (s *Stream) fill(b *batch, pages []Page, c Cluster) (rest []Page, err error) {
	if b.begun != (begun{}) {
		at := slices.IndexFunc(pages, func(p Page) bool { return p.Shard == b.begun.shard })
		if at < 0 || pages[at].Next == b.position[b.begun.shard].Next {
			return nil, nil // the shard did not answer
		}
		pages[0], pages[at] = pages[at], pages[0]
	}
	for len(pages) > 0 {
		page := &pages[0]
		for len(page.Changes) > 0 {
			if len(b.entries) >= batchBytes {
				return pages, nil
			}
			changes, after, err := takeTransaction(page.Changes)
			if err != nil {
				return nil, err
			}
			index, delivered := changes[0].Index, 0
			if b.begun.shard == page.Shard && b.position[page.Shard].Next == index {
				delivered = b.begun.delivered
			}
			b.position[page.Shard] = page.place(index)
			b.begun = begun{}
			if whole, err := s.addTransaction(b, page.Shard, changes, delivered, c); err != nil || !whole {
				return pages, err
			}
			b.position[page.Shard] = page.place(index + 1)
			page.Changes = after
		}
		b.position[page.Shard], b.begun = page.place(page.Next), begun{}
		pages = pages[1:]
	}
	return nil, nil
}

// takeTransaction splits off the leading changes that have the same log index, and so took effect atomically. It
// returns them decoded, and the rest of the list.
func takeTransaction(list cdc.KeyChanges) (changes []cdc.KeyChange, rest cdc.KeyChanges, err error) {
	err = list.Each(func(c *cdc.KeyChange) bool {
		if len(changes) > 0 && changes[0].Index != c.Index {
			return false
		}
		changes = append(changes, *c)
		_, list, _ = list.Next()
		return true
	})
	return changes, list, err
}

// addTransaction adds the changes of one log entry to a batch for a CDC stream. It skips the first delivered ones,
// which the stream has already. whole is false if the batch fills up before the last change. Then the batch records
// where the next one continues.
func (s *Stream) addTransaction(
	b *batch, shard katakv.ShardID, changes []cdc.KeyChange, delivered int, c Cluster,
) (whole bool, err error) {
	transaction := fmt.Sprintf("%d-%d", shard, changes[0].Index)
	for i := range changes {
		if changes[i].Effect == cdc.ShardSplit {
			Split(b.position, &changes[i])
		}
	}
	// Splits only extend the position. Writes to CDC streams are dropped, or each append would cause another.
	changes = slices.DeleteFunc(changes, func(change cdc.KeyChange) bool {
		return change.Effect == cdc.ShardSplit ||
			change.Effect != cdc.KeysFlushed && cdc.FeedStreamOf(s.own, change.Database, change.Key) != nil
	})
	for ; delivered < len(changes); delivered++ {
		if len(b.entries) >= maxBatchBytes {
			b.begun = begun{shard, delivered}
			return false, nil
		}
		part := strconv.Itoa(delivered+1) + "/" + strconv.Itoa(len(changes))
		if err := s.addChange(b, &changes[delivered], transaction, part, c); err != nil {
			return false, err
		}
	}
	return true, nil
}

// addChange adds the entry for one change to a batch for a CDC stream, with the fields that docs/guides/cdc.md lists.
// transaction identifies the change's log entry, and part is its place in that entry, such as "2/3". The internal
// database slot.Single, the plain port's own database 0, appears as database 0 with the field single.
func (s *Stream) addChange(
	b *batch, change *cdc.KeyChange, transaction, part string, c Cluster,
) error {
	fields := []string{
		"event", change.Effect.Event(), "key", string(change.Key),
		"database", strconv.Itoa(int(change.Database % slot.Single)), "transaction", transaction, "part", part,
	}
	if change.Database == slot.Single {
		fields = append(fields, "single", "true")
	}
	if x := change.CrossShard; x.Shards > 0 {
		fields = append(fields, "xid", x.ID.String(), "shards", strconv.Itoa(x.Shards))
	}
	switch change.Effect {
	case cdc.ParticipantApplied:
		fields = slices.Delete(fields, 2, 6) // no key and no database
	case cdc.KeysFlushed:
		fields = slices.Delete(fields, 2, 4) // no key
		if change.Database == 0 {
			fields = append(fields, "slots", fmt.Sprintf("%d-%d", change.Slots.First, change.Slots.Last))
		}
	case cdc.KeySet:
		fields = append(fields, "revision", change.Revision.String(), "type", change.Type.String(),
			"size", strconv.Itoa(change.Size))
		if change.ExpireAt != 0 {
			fields = append(fields, "expires", strconv.FormatInt(change.ExpireAt, 10))
		}
		value, found, err := s.valueOf(change, c)
		if err != nil {
			return err
		}
		if found {
			fields = append(fields, "value", value)
		}
	}
	b.add(fields...)
	return nil
}

// valueOf returns the value that a change has given to a key, for its entry in a CDC stream, and whether the value is
// available. If the change does not carry the value and the stream wants values, it reads the key. That result counts
// only if the key still has the change's revision: otherwise it is the value of a later write.
func (s *Stream) valueOf(change *cdc.KeyChange, c Cluster) (string, bool, error) {
	switch {
	case change.HasValue:
		return string(change.Value), true, nil
	case !s.definition.Query.Values, change.Size > maxValueBytes, !s.reader.HasLatest(change):
		return "", false, nil
	}
	op, ok := kata.GetText(change.Type, change.Key)
	if !ok {
		return "", false, nil
	}
	op.DB = change.Database
	reply := &c.Ask([]command.Operation{op}, katakv.Consistency{})[0].Reply
	if reply.Kind == command.ReplyError {
		if reply.Err.Status() == 503 { // a transient failure: the step is retried
			return "", false, reply.Err
		}
		return "", false, nil // the key has another type by now, or is damaged
	}
	record, found, err := kata.DecodeRecord(reply)
	if err != nil || !found || record.Revision != change.Revision {
		return "", false, err
	}
	return string(record.Value), true, nil
}
