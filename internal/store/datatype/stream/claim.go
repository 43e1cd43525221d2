package stream

import (
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"slices"
)

// XREADGROUP CLAIM takes pending entries in claim order: first those that XNACK has released, in the order of their
// release, then the others by delivery time and id. A released entry is stored without an owner, and with a
// delivery time far in the past that counts the group's releases. So (time, id) is the claim order of all entries.
//
// A group that uses either command has an index with one empty subkey for each subkey of its pending list:
//
//	group's prefix  't'  time (8 B, sign bit flipped)  id     of that subkey's first entry in claim order

const (
	noOwner       = 0 // consumers are numbered from 1
	releasedEpoch = -1 << 62
)

// claims is the state of a group that uses claim order.
type claims struct {
	enabled bool
	// released is the number of pending entries without a consumer, and releases counts the calls of Nack.
	released int
	releases uint64
}

func claimOrder(a, b owned) int { return cmp.Or(cmp.Compare(a.at, b.at), a.id.Compare(b.id)) }

// Released returns the number of pending entries that have no consumer.
func (g *Group) Released() int { return g.claims.released }

// Nack implements XNACK for one entry: the entry becomes pending without a consumer, so that any consumer can claim
// it at once. It gets an artificial delivery time far in the past that grows with each call. So released entries are
// claimed before all others, in the order of their release. The journal records an equivalent command, for copies of
// the stream.
func (g *Group) Nack(id ID, deliveries uint64) {
	if j := g.stream.journal; j.Journal != nil {
		j.Record("XNACK", g.Name, []byte("FAIL"), []byte("IDS"), decimal(1), id.AppendText(nil),
			[]byte("RETRYCOUNT"), decimal(int64(deliveries)), []byte("FORCE"))
	}
	g.enableClaims()
	g.claims.releases++
	g.setOwned(owned{id, noOwner, releasedEpoch + int64(g.claims.releases), deliveries})
}

// PrepareClaims builds the index that [Group.EachIdle] needs for many pending entries. It reports whether that has
// changed the stream.
func (g *Group) PrepareClaims() (changed bool) {
	if changed = g.pending.inSubkeys && !g.claims.enabled; changed {
		g.enableClaims()
	}
	return changed
}

// enableClaims turns on the group's claim index, which finds pending entries by delivery time for XREADGROUP CLAIM
// and XNACK. The index has one record for each subkey of the pending list, and is built here for the existing ones. A
// short list that is packed in the group's record needs none. The stream is marked as extended, a format that older
// releases cannot read.
func (g *Group) enableClaims() {
	if g.claims.enabled {
		return
	}
	// Save and drop the cached list, so that it is reopened with its index.
	g.pending.saveLists()
	g.claims.enabled, g.stream.extended, g.pending.all = true, true, nil
	if !g.pending.inSubkeys {
		return
	}
	l := g.groupList()
	var names [][]byte // collected first: the store must not be written during a scan
	g.stream.store.Ascend(l.prefix, prefixEnd(l.prefix), func(name, value []byte) bool {
		_, entries := l.read(name, value)
		if len(entries) > 0 {
			names = append(names, l.indexName(entries))
		}
		return len(entries) > 0
	})
	for _, name := range names {
		g.stream.store.SetSubkey(name, []byte{})
	}
}

// EachReleased visits the entries without a consumer in the order of their release. visit must not change anything.
func (g *Group) EachReleased(visit func(Pending)) {
	g.EachIdle(releasedEpoch+int64(g.claims.releases), func(p Pending) bool {
		if p.Consumer == nil {
			visit(p)
		}
		return true
	})
}

// EachIdle visits the pending entries that XREADGROUP CLAIM may take, until visit returns false: first those that
// XNACK has released, then those last delivered at or before upTo, oldest first. [Group.PrepareClaims] must have been
// called. visit must not change anything.
//
// Pending entries are stored by id, several to a subkey, and the claim index orders the subkeys by their oldest
// delivery. So EachIdle reads subkeys in index order and merges their entries in a heap, which lets it stop without
// reading the whole list.
func (g *Group) EachIdle(upTo int64, visit func(Pending) bool) {
	var queue claimQueue
	more := true
	visitUpTo := func(limit owned) {
		for more && len(queue) > 0 && claimOrder(queue[0], limit) <= 0 {
			more = visit(g.resolve(&queue[0]))
			heap.Pop(&queue)
		}
	}
	queue.add(g.pending.packed, upTo)
	if g.pending.inSubkeys && g.claims.enabled {
		l := g.groupList()
		l.save()
		g.stream.store.Names(l.index, prefixEnd(l.index), func(name []byte) bool {
			first, ok := parseIndexName(name[len(l.index):])
			if ok && first.at > upTo {
				return false
			}
			if l.openSubkey(first.id); !bytes.Equal(name, l.indexed) {
				g.stream.damaged("corrupt claim index: does not match the pending list")
				return false
			}
			queue.add(l.entries, upTo)
			visitUpTo(first) // the subkeys that are still unread have only later entries
			return more
		})
	}
	visitUpTo(owned{at: upTo, id: MaxID})
}

// indexName returns the name of the claim index record for a subkey with these entries: the delivery time and id of
// the entry that would be claimed first. The sign bit is flipped so that negative times sort first. It returns nil if
// the list has no index or there are no entries.
func (l *pendingList) indexName(entries []owned) []byte {
	if l.index == nil || len(entries) == 0 {
		return nil
	}
	first := slices.MinFunc(entries, claimOrder)
	return first.id.Append(binary.BigEndian.AppendUint64(slices.Clone(l.index), uint64(first.at)^1<<63))
}

// parseIndexName decodes the delivery time and id in the name of a claim index record, after its prefix. The time is
// stored with its sign bit flipped, so that the negative times of released entries sort first.
func parseIndexName(name []byte) (first owned, ok bool) {
	if len(name) < 8 {
		return first, false
	}
	first.at = int64(binary.BigEndian.Uint64(name) ^ 1<<63)
	first.id, ok = ReadID(name[8:])
	return first, ok
}

// updateIndex keeps the claim index in step with the cached subkey of pending entries. The subkey's index record is
// named after its oldest delivery, so a change of that delivery deletes the old record and writes a new one. The
// records have no value.
func (l *pendingList) updateIndex() {
	name := l.indexName(l.entries)
	if bytes.Equal(name, l.indexed) {
		return
	}
	if l.indexed != nil {
		l.stream.store.DeleteSubkey(l.indexed)
	}
	if l.indexed = name; name != nil {
		l.stream.store.SetSubkey(name, []byte{})
	}
}

// claimQueue is a heap of pending entries in claim order.
type claimQueue []owned

// add pushes the entries that were delivered at or before upTo. Appending and fixing the heap avoids the allocation
// of heap.Push.
func (q *claimQueue) add(entries []owned, upTo int64) {
	for _, o := range entries {
		if o.at <= upTo {
			*q = append(*q, o)
			heap.Fix(q, len(*q)-1)
		}
	}
}

// Len implements heap.Interface.
func (q *claimQueue) Len() int { return len(*q) }

// Less implements heap.Interface.
func (q *claimQueue) Less(i, j int) bool { return claimOrder((*q)[i], (*q)[j]) < 0 }

// Swap implements heap.Interface.
func (q *claimQueue) Swap(i, j int) { (*q)[i], (*q)[j] = (*q)[j], (*q)[i] }

// Push implements heap.Interface.
func (q *claimQueue) Push(o any) { *q = append(*q, o.(owned)) }

// Pop implements heap.Interface. It returns nil to avoid an allocation: callers read the first entry before.
func (q *claimQueue) Pop() any {
	*q = (*q)[:len(*q)-1]
	return nil
}
