package indexer

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/datatype/json"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// A hash has no size limit, but is read into memory. Each field counts pairBytes more, for its slices.
const maxHashBytes, pairBytes = katakv.MaxValueBytes, 48

// source reads the documents of an index from an engine snapshot. Unlike commands, it ignores transaction locks and
// leaves no access history for eviction.
type source struct {
	snapshot engine.Snapshot
	meta     layout.Meta
	index    *definition
}

// value is a stored hash or JSON document. It implements the read methods of [collection.Store].
type value struct {
	collection.Unmetered
	unusedMethods
	*source
	key    []byte // in the engine
	record layout.Record
	// nextFieldExpiry is set by content, and subkeyBytes counts what Subkey has read.
	subkeyBytes     int
	nextFieldExpiry int64
	// invalid says why this value cannot be read, and err is an error of the engine.
	invalid *katakv.Error
	err     error
}

// unusedMethods supplies the rest of [collection.Store]. It lies a level deeper than the meter, which so has priority.
type unusedMethods struct{ collection.Store }

// open decodes an engine record into v, and reports whether it can be a document of the search index: an unexpired
// value of the index's type, hash or JSON. Unfinished collections count as expired. A damaged record has no known type,
// and so is no document.
func (v *value) open(s *source, key, data []byte) bool {
	record, err := layout.DecodeRecord(data)
	// After a clock correction, the stored expiry times may not have been shifted yet.
	s.meta.Step.Rebase(&record)
	*v = value{source: s, key: key, record: record}
	kind := layout.KindHash
	if s.index.On == schema.JSON {
		kind = layout.KindOf(json.ID)
	}
	return err == nil && record.Kind == kind && !record.ExpiredAt(max(s.meta.Time, layout.Unfinished))
}

// contentOf loads the whole hash or JSON document with a key name, so that a query can return its fields. It reads the
// engine snapshot that the query's view of the index matches, so a missing key is an error.
func (s *source) contentOf(name []byte) (schema.Content, error) {
	key := s.index.recordKey(name)
	data, err := s.snapshot.Get(key)
	if err != nil {
		return schema.Content{}, fmt.Errorf("read document %q: %w", name, err)
	}
	var v value
	if !v.open(s, key, data) {
		return schema.Content{}, fmt.Errorf("key %q is not a document of the index", name)
	}
	c := v.content(nil)
	if v.err == nil && v.invalid != nil {
		return c, v.invalid
	}
	return c, v.err
}

// content reads the whole hash or JSON document into memory. It appends the names and values of a hash's fields to
// pairs, and records their earliest expiry time in v.nextFieldExpiry. A hash above maxHashBytes sets v.invalid.
func (v *value) content(pairs [][]byte) schema.Content {
	if v.index.On == schema.JSON {
		return schema.Content{JSON: document.Text(v)}
	}
	size := 0
	collection.OpenMap(v).AllWithExpiry(func(name, value []byte, expireAt int64) bool {
		// The bytes of subkeys are valid only during the engine's scan.
		if v.record.MayHaveSubkeys() {
			name, value = bytes.Clone(name), bytes.Clone(value)
		}
		pairs, v.nextFieldExpiry = append(pairs, name, value), earliest(v.nextFieldExpiry, expireAt)
		if size += len(name) + len(value) + pairBytes; size > maxHashBytes {
			v.invalid = katakv.Errorf(katakv.CodeTooLarge,
				"hash %q is larger than %d MiB: search cannot load it", layout.ClientKey(v.key), maxHashBytes>>20)
		}
		return v.invalid == nil
	})
	return schema.Content{Pairs: pairs}
}

// indexedContent returns the content of a hash or JSON document for indexing. Of a large value it reads only the fields
// that the index uses, so that a write to it does not cost a read of all of it. A large JSON document is read lazily,
// when the content is used, which may set v.err or v.invalid. exists is false if all fields of a hash have expired.
func (v *value) indexedContent(pairs [][]byte) (c schema.Content, exists bool) {
	const manyFields, largeJSONBytes = 128, 32 << 10
	switch ix := v.index; {
	case ix.On == schema.JSON && v.record.Size > largeJSONBytes:
		return schema.Content{Stored: v}, true
	case ix.On == schema.Hash && v.record.Size > manyFields+len(ix.hashFields):
		return v.usedFields(pairs)
	}
	c = v.content(pairs)
	return c, len(c.Pairs)+len(c.JSON) > 0 // all fields may have expired
}

// usedFields looks up only those fields of a large hash that the search index uses, and appends their names and values
// to pairs. exists reports whether the hash has any unexpired field. It sets v.nextFieldExpiry to the time at which the
// key must be indexed again.
func (v *value) usedFields(pairs [][]byte) (c schema.Content, exists bool) {
	m, expires := collection.OpenMap(v), layout.NextFieldExpiry(&v.record) != 0
	for _, name := range v.index.hashFields {
		value, found := m.Get(name)
		if !found {
			continue
		}
		if pairs = append(pairs, name, value); expires {
			at, _ := m.ExpireAt(name)
			v.nextFieldExpiry = earliest(v.nextFieldExpiry, at)
		}
	}
	// A hash without indexed fields is still a document, unless all its fields have expired. One live field proves that
	// it exists, at least until that field expires.
	if exists = len(pairs) > 0 || !expires; !exists {
		m.AllWithExpiry(func(_, _ []byte, expireAt int64) bool {
			exists, v.nextFieldExpiry = true, expireAt
			return false
		})
	}
	return schema.Content{Pairs: pairs}, exists
}

// Size implements [collection.Store].
func (v *value) Size() int { return v.record.Size }

// Head implements [collection.Store].
func (v *value) Head() []byte { return v.record.Payload }

// Expired implements [collection.Store].
func (v *value) Expired(at int64) bool { return at <= v.meta.Time }

// MayRead implements [collection.Store].
func (v *value) MayRead(int) bool { return true }

// Damaged implements [collection.Store].
func (v *value) Damaged(what string) {
	v.invalid = katakv.Errorf(katakv.CodeDamagedValue,
		"the value of key %q is damaged (%s): delete or overwrite it", layout.ClientKey(v.key), what)
}

func (v *value) subkeySpan() engine.Span {
	return v.record.ValueID(layout.DatabaseOf(v.key), layout.SlotOf(v.key)).Span()
}

// Subkey implements [collection.Store]: it reads one subkey of the value from the engine snapshot. The interface has no
// error result, so engine errors are collected in v.err. The bytes count toward the indexing work.
func (v *value) Subkey(name []byte) ([]byte, bool) {
	data, err := v.snapshot.Get(append(v.subkeySpan().Start, name...))
	if !errors.Is(err, engine.ErrNotFound) {
		v.err = errors.Join(v.err, err)
	}
	v.subkeyBytes += len(data)
	return data, err == nil
}

// Ascend implements [collection.Store]: it visits the value's subkeys with names in [from, to) in the engine snapshot.
// A nil to means no upper bound. Engine errors are collected in v.err.
func (v *value) Ascend(from, to []byte, visit func(name, value []byte) bool) {
	span := v.subkeySpan()
	prefix := span.Start
	if span.Start = slices.Concat(prefix, from); to != nil {
		span.End = slices.Concat(prefix, to)
	}
	err := v.snapshot.Scan(span, func(key, value []byte) bool { return visit(key[len(prefix):], value) })
	v.err = errors.Join(v.err, err)
}
