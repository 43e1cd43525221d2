package pebble

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// sharedKind is added to the first byte of a key to get the key of shared records in the cache of values. No key
	// of the engine has it.
	sharedKind = 0x80

	// maxSharedBytes is how large the records of a group may be: a little more than a node in the tree of a collection
	// covers.
	maxSharedBytes = 72 << 10

	// versionBytes is the size of the version that precedes the records in the cache.
	versionBytes = 8
)

var _ engine.SharedScanner = (*Engine)(nil)

// sharedBuffers has memory in which the records of a group are collected.
var sharedBuffers = sync.Pool{New: func() any { return new([]byte) }}

// ScanShared implements engine.SharedScanner. The first scan of a version only leaves that version in the cache, the
// second one keeps the records there: where a span changes with nearly every scan, copying its records would be in
// vain. A version replaces the one before.
func (e *Engine) ScanShared(g engine.Group, visit func(name, value []byte) bool) (visited int, err error) {
	if len(g.Span.Start) == 0 {
		return 0, nil
	}
	key := make([]byte, 0, len(g.Span.Start)+len(g.Span.End)+binary.MaxVarintLen64)
	key = binary.AppendUvarint(append(append(key, g.Span.Start...), g.Span.End...), uint64(len(g.Span.Start)))
	key[0] |= sharedKind
	kept, _ := e.values.Get(key)
	if kept == nil || binary.BigEndian.Uint64(kept) != g.Version {
		e.values.Set(key, binary.BigEndian.AppendUint64(nil, g.Version), true)
		return 0, nil
	}
	if len(kept) == versionBytes {
		buffer, _ := sharedBuffers.Get().(*[]byte)
		defer sharedBuffers.Put(buffer)
		kept = append((*buffer)[:0], kept...)
		if kept, err = e.appendGroup(kept, g); err != nil || kept == nil || !g.Unchanged() {
			return 0, err
		}
		*buffer = kept
		e.values.Set(key, kept, true)
	}
	records := kept[versionBytes:]
	for more := true; more && len(records) > 0; {
		var name, value []byte
		name, records = takeShared(records)
		value, records = takeShared(records)
		more = visit(name, value)
	}
	return len(kept) - versionBytes - len(records), nil
}

// appendGroup appends the records of a group. It returns nil if they are too large.
func (e *Engine) appendGroup(records []byte, g engine.Group) ([]byte, error) {
	err := e.Scan(g.Span, func(key, value []byte) bool {
		if len(records)+len(key)+len(value) > maxSharedBytes {
			records = nil
			return false
		}
		records = appendShared(records, key[g.PrefixBytes:], value)
		return true
	})
	return records, err
}

// sharedSpan returns the span of the keys under which the cache of values has shared records of a span.
func sharedSpan(span engine.Span) engine.Span {
	start, end := bytes.Clone(span.Start), bytes.Clone(span.End)
	for _, key := range [][]byte{start, end} {
		if len(key) > 0 {
			key[0] |= sharedKind
		}
	}
	return engine.Span{Start: start, End: end}
}

// appendShared appends a record: the length of the name, the name, and the value in the same way.
func appendShared(records, name, value []byte) []byte {
	records = append(binary.AppendUvarint(records, uint64(len(name))), name...)
	return append(binary.AppendUvarint(records, uint64(len(value))), value...)
}

func takeShared(records []byte) (text, rest []byte) {
	length, n := binary.Uvarint(records)
	end := n + int(length)
	return records[n:end:end], records[end:]
}
