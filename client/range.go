package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Range selects keys for [Commands.Range] and [Commands.DeleteRange]. Keys are ordered as byte strings. Begin with
// [Prefix] or [Between]. Each method returns a changed copy:
//
//	newest := client.Prefix("{user1}:order:").Reverse().Limit(10)
//
// If all keys of the range have one hash tag, such as {user1}, reading costs only what it returns. The zero value has
// all keys.
type Range struct {
	query keyrange.Query
	// reverse and unordered exclude each other. limit applies if isLimited is set.
	reverse, unordered, isLimited bool
	limit                         int
}

// Prefix returns the range of the keys that begin with a prefix.
func Prefix(prefix string) Range {
	var r Range
	r.query.Prefix = given(prefix)
	return r
}

// Between returns the range of the keys that are at least from, and below to.
func Between(from, to string) Range { return Range{}.From(from).To(to) }

// given returns a key that is not nil, even if it is empty.
func given(key string) []byte { return append([]byte{}, key...) }

// From leaves out the keys below a key, in either order.
func (r Range) From(key string) Range {
	r.query.From = given(key)
	return r
}

// To leaves out a key and those above it, in either order.
func (r Range) To(key string) Range {
	r.query.To = given(key)
	return r
}

// After continues a listing after a key, which need not exist any more. Pass the last key of the previous page.
func (r Range) After(key string) Range {
	r.query.After = given(key)
	return r
}

// Reverse lists the highest key first.
func (r Range) Reverse() Range {
	r.reverse = true
	return r
}

// Unordered lists keys in the order in which they are stored, without a snapshot. That is much faster for a long range
// without a hash tag, and works in a database other than 0 that is too large to sort.
func (r Range) Unordered() Range {
	r.unordered = true
	return r
}

// Limit lists at most n keys.
func (r Range) Limit(n int) Range {
	r.limit, r.isLimited = max(n, 0), true
	return r
}

// KeysOnly leaves out the values.
func (r Range) KeysOnly() Range {
	r.query.KeysOnly = true
	return r
}

// Entry is a key of a [Range], with its record.
type Entry struct {
	Key string
	// Record has the value of a string, or the text of a JSON document. The value is nil for other types, with
	// [Range.KeysOnly], and for a document that the user may not read. The values of a page share their memory, so copy
	// one to keep it for long.
	Record
	// Type is "string", "ReJSON-RL" for a JSON document, or another result of the command TYPE.
	Type string
	// Size is the number of bytes of a string or document, or else the number of elements.
	Size int
}

// Range returns the keys of a range in order, with their values. Keys that the user may not read are left out.
//
//	for entry, err := range c.Range(ctx, client.Prefix("{user1}:order:")) {
//		if err != nil {
//			return err
//		}
//		...
//	}
//
// The sequence ends after the first error. It is read in pages, each a call with the usual timeouts and retries. At the
// level strong each page shows one snapshot, but different pages do not. A key that exists throughout is returned
// exactly once, even if nodes fail and shards split meanwhile.
func (c Commands) Range(ctx context.Context, r Range) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for page, err := range c.rangePages(ctx, r) {
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for i := range page {
				if !yield(entryOf(&page[i]), nil) {
					return
				}
			}
		}
	}
}

func entryOf(r *keyrange.Record) Entry {
	e := Entry{Key: string(r.Key), Type: cmp.Or(r.Type, "string"), Size: r.Size}
	e.Revision, e.Value = r.Revision, r.Value
	if r.ExpireAt != 0 {
		e.ExpiresAt = time.UnixMilli(r.ExpireAt)
	}
	return e
}

var errReverseUnordered = errors.New("a range cannot be both reverse and unordered")

// rangePages yields the pages of a range, and ends after an error.
func (c Commands) rangePages(ctx context.Context, r Range) iter.Seq2[[]keyrange.Record, error] {
	return func(yield func([]keyrange.Record, error) bool) {
		q := r.query
		switch {
		case r.reverse && r.unordered:
			yield(nil, refused("KATA RANGE", errReverseUnordered))
			return
		case r.reverse:
			q.Order = keyrange.Descending
		case r.unordered:
			q.Order = keyrange.Stored
		}
		for left := r.limit; left > 0 || !r.isLimited; {
			q.Limit = uint64(max(left, 0))
			page, err := do(ctx, c, operation[rangePage]{rangeCall(&q), asRangePage})
			if err == nil && page.more {
				q.After = bytes.Clone(page.records[len(page.records)-1].Key)
			}
			if !yield(page.records, err) || err != nil || !page.more {
				return
			}
			left -= len(page.records)
		}
	}
}

// rangeCall returns the call for a page. Any node can answer it, but the one that has all its keys is fastest.
func rangeCall(q *keyrange.Query) *call {
	k := newCall(false, q.CommonPrefix(), syntax.RangeCommand(q)...)
	if q.Slots(0).Len() > 1 {
		k.slot = noSlot
	}
	return k
}

// rangePage is a reply to KATA RANGE. If more is set, it has records.
type rangePage struct {
	records []keyrange.Record
	more    bool
}

func asRangePage(v Value) (rangePage, error) {
	if len(v.Elems) != 3 {
		return rangePage{}, unexpected(v)
	}
	records, err := keyrange.Unpack(v.Elems[2].Bytes, int(v.Elems[1].Int))
	page := rangePage{records: records, more: v.Elems[0].Int != 0}
	if err != nil || page.more && len(records) == 0 {
		return rangePage{}, unexpected(v)
	}
	return page, nil
}

// DeleteRange deletes the keys of a range, of any type, and returns how many it deleted. The range needs a prefix or
// both bounds, none of them empty, and takes no other option. The user must be allowed to list and delete all of it.
//
// If all keys of the range have one hash tag, or the database is not 0, the deletion is atomic. It then fails without
// effect if it would visit more than 50,000 keys. Any other range is deleted as by [Commands.DeleteRangeInSteps].
func (c Commands) DeleteRange(ctx context.Context, r Range) (int64, error) {
	deleted, err := c.deleteRange(ctx, r, false)
	isInSeveralSlots := errors.Is(err, &katakv.Error{Code: katakv.CodeCrossSlot})
	if isInSeveralSlots && c.set.id == "" {
		return c.deletePages(ctx, r)
	}
	return deleted, err
}

// DeleteRangeInSteps is [Commands.DeleteRange] for a range of any size, without atomicity: it lists the keys, and
// deletes them page by page. A key that is created meanwhile may stay. After [ErrUnknown], some keys are deleted, at
// least as many as it returns: call it again. It takes no [RequestID].
func (c Commands) DeleteRangeInSteps(ctx context.Context, r Range) (int64, error) {
	if c.set.id != "" {
		return 0, refused(delRangeName, errStepsWithID)
	}
	_, err := c.deleteRange(ctx, r, true)
	if err != nil {
		return 0, err
	}
	return c.deletePages(ctx, r)
}

const delRangeName = "KATA DELRANGE"

var (
	errStepsWithID  = errors.New("a deletion in steps takes no request id")
	errListedOption = errors.New("the range of a deletion takes only a prefix and bounds")
)

// deleteRange deletes a range atomically, or with onlyCheck asks whether it may be deleted.
func (c Commands) deleteRange(ctx context.Context, r Range, onlyCheck bool) (int64, error) {
	q := &r.query
	if q.After != nil || q.KeysOnly || r.reverse || r.unordered || r.isLimited {
		return 0, refused(delRangeName, errListedOption)
	}
	invalid := q.CheckDeletion()
	if invalid != nil {
		return 0, refused(delRangeName, invalid)
	}
	k := newCall(true, q.CommonPrefix(), syntax.DelRangeCommand(q.Range, onlyCheck)...)
	return do(ctx, c, operation[int64]{k, asInt})
}

// deletePages lists a range, and deletes each page.
func (c Commands) deletePages(ctx context.Context, r Range) (deleted int64, _ error) {
	// A stale listing would leave keys behind.
	for page, err := range c.With(Strong()).rangePages(ctx, r.Unordered().KeysOnly()) {
		keys := make([]string, len(page))
		for i := range page {
			keys[i] = string(page[i].Key)
		}
		var n int64
		if err == nil {
			n, err = c.Delete(ctx, keys...)
		}
		if err != nil {
			return deleted, stoppedDeletion(err, deleted)
		}
		deleted += n
	}
	return deleted, nil
}

// stoppedDeletion returns the error of a step as that of the whole deletion, which no request id can complete.
func stoppedDeletion(err error, deleted int64) error {
	step, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	whole := *step
	whole.RequestID = ""
	if deleted > 0 {
		whole.Outcome = katakv.OutcomeUnknown
	}
	return &whole
}
