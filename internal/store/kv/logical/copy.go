package logical

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// CopyPatches returns one page, of about maxBytes, of the base copy for a standby cluster: key patches that rebuild all
// records in some slots. Subkeys keep their names, so that later patches from the log apply to the copy. The copy
// includes expired records, unfinished collections, staging keys and the internal databases. A large value becomes a
// replacement followed by updates, and is incomplete until the last one is applied.
//
// Pass a nil cursor first, and then next, always with the same snapshot r. next is nil after the last patch.
func CopyPatches(
	r engine.Reader, slots slot.Range, cursor []byte, maxBytes int,
) (patches []patch.Patch, next []byte, err error) {
	// A cursor is the engine key of the next record, with its length in front, and the name of its next subkey if the
	// record has been copied already.
	var from, subkey []byte
	if len(cursor) > 0 {
		d := codec.Decoder{Data: cursor}
		if from, subkey = d.Bytes(), d.Data; d.Failed {
			return nil, nil, fmt.Errorf("malformed copy cursor %x", cursor)
		}
	}
	c := patchCopier{reader: r, left: max(maxBytes, 1)}
	for _, span := range layout.RecordSpans(slots) {
		if bytes.Compare(from, span.End) >= 0 {
			continue
		}
		if bytes.Compare(from, span.Start) > 0 {
			span.Start = from
		}
		err := r.Scan(span, func(key, data []byte) bool {
			// The cursor's subkey applies only to the record at which the previous page has stopped.
			if !bytes.Equal(key, from) {
				subkey = nil
			}
			return c.add(key, data, subkey)
		})
		if err := errors.Join(err, c.failure); err != nil {
			return nil, nil, fmt.Errorf("copy keys: %w", err)
		}
		if c.next != nil {
			break
		}
	}
	return c.patches, c.next, nil
}

// patchCopier collects one page of [CopyPatches].
type patchCopier struct {
	reader  engine.Reader
	left    int // bytes
	patches []patch.Patch
	next    []byte
	failure error
}

// add appends the patch for one key to a page of a standby's base copy: the key's record and as many of its subkeys as
// fit. subkey is the name at which to resume a value that the previous page has begun, or empty. add reports whether
// the page can take more. When the page is full, it sets the resume cursor c.next.
func (c *patchCopier) add(engineKey, data, subkey []byte) bool {
	if c.left <= 0 {
		c.next = command.AppendBytes(nil, engineKey)
		return false
	}
	database, key, err := layout.SplitRecordKey(bytes.Clone(engineKey))
	r, damage := layout.DecodeRecord(bytes.Clone(data))
	if err := errors.Join(err, damage); err != nil {
		c.failure = fmt.Errorf("key %.100q: %w", key, err)
		return false
	}
	p := PatchOfRecord(database, key, &r)
	// A resumed value is updated. Replacing it would delete the subkeys of the earlier pages.
	if c.left -= p.Bytes(); len(subkey) > 0 {
		p.Kind = patch.KindUpdate
	}
	if r.MayHaveSubkeys() {
		span := r.ValueID(database, p.Slot()).Span()
		prefixBytes := len(span.Start)
		span.Start = append(span.Start, subkey...)
		c.failure = c.reader.Scan(span, func(key, value []byte) bool {
			name := key[prefixBytes:]
			// The first subkey is always taken, so that an oversized one cannot stall the copy.
			if len(p.Subkeys) > 0 && len(name)+len(value) > c.left {
				c.next = append(command.AppendBytes(nil, engineKey), name...)
				return false
			}
			c.left -= len(key) + len(value)
			p.Subkeys = append(p.Subkeys, patch.SubkeyChange{
				Kind: patch.SubkeySet, Name: bytes.Clone(name), Value: bytes.Clone(value),
			})
			return true
		})
	}
	c.patches = append(c.patches, p)
	return c.failure == nil && c.next == nil
}
