package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv"
)

// WrittenRequest asks a node to send [WrittenReports] of the shards that it leads for some seconds, because clients of
// the sender keep values in caches. Nodes send it again and again.
type WrittenRequest struct {
	// Now asks for a first report of each shard at once, even if nothing is written.
	Now bool
}

// Class returns ClassBulk.
func (*WrittenRequest) Class() Class { return ClassBulk }

func (m *WrittenRequest) appendTo(dst []byte) []byte {
	return appendBool(append(dst, byte(kindWrittenRequest)), m.Now)
}

// WrittenReports say what leaders have written. The reports of a shard follow each other without a gap, unless one was
// lost.
type WrittenReports struct{ Reports []Written }

// Class returns ClassBulk.
func (*WrittenReports) Class() Class { return ClassBulk }

// Written says which keys of a shard have changed.
type Written struct {
	Shard katakv.ShardID
	// Term is that of the leader. The report covers the entries after After, up to Index. If the two are equal, it only
	// says that the leader still leads.
	Term         katakv.Term
	After, Index katakv.Index
	// All means that any key may have changed.
	All bool
	// Keys has the length of each key (uvarint), followed by the key.
	Keys []byte
}

// EachKey calls visit for each changed key in the report, for the invalidation of client-side caches. The keys share
// memory with w.Keys. It stops at a malformed length.
func (w *Written) EachKey(visit func(key []byte)) {
	for keys := w.Keys; len(keys) > 0; {
		size, n := binary.Uvarint(keys)
		if n <= 0 || size > uint64(len(keys)-n) {
			return
		}
		visit(keys[n : n+int(size)])
		keys = keys[n+int(size):]
	}
}

// maxWrittenReports is how many reports one message has at most: one for each shard that a node leads.
const maxWrittenReports = katakv.SlotCount + 1

// appendTo encodes the keys that leaders have written, for a node whose clients use client-side caching:
//
//	count { shard term after index(uvarints) all(1 B) keys(uvarint + bytes) }*
func (m *WrittenReports) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindWrittenReports)), uint64(len(m.Reports)))
	for i := range m.Reports {
		w := &m.Reports[i]
		dst = appendUvarints(dst, uint64(w.Shard), uint64(w.Term), uint64(w.After), uint64(w.Index))
		dst = appendBytes(appendBool(dst, w.All), w.Keys)
	}
	return dst
}

// decodeWrittenReports decodes the keys that leaders on another node have written, by which this node invalidates
// client-side caches. The keys stay packed: see [Written.EachKey].
func decodeWrittenReports(d *decoder) Message {
	m := &WrittenReports{}
	for range d.count(maxWrittenReports) {
		m.Reports = append(m.Reports, Written{
			Shard: katakv.ShardID(d.uvarint()), Term: katakv.Term(d.uvarint()),
			After: katakv.Index(d.uvarint()), Index: katakv.Index(d.uvarint()),
			All: d.bool(), Keys: d.bytes(katakv.MaxValueBytes),
		})
	}
	return m
}
