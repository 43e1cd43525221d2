package stream

import (
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"slices"
)

// XREADGROUP CLAIM takes pending entries in claim order: first those that XNACK has released, in the order of their
// release, then the others by delivery time and id. A released entry is stored without an owner, and with a delivery
// time far in the past that counts the group's releases. So (time, id) is the claim order of all entries.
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

// Nack makes an entry pending without a consumer, after all other such entries in claim order.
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

func (g *Group) enableClaims() {
	if g.claims.enabled {
		return
	}
	g.pending.saveLists()
	g.claims.enabled, g.stream.extended, g.pending.all = true, true, nil
	if !g.pending.inSubkeys {
		return
	}
	l := g.listed()
	var names [][]byte
	g.stream.store.Ascend(l.prefix, after(l.prefix), func(name, value []byte) bool {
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

// EachIdle visits, in claim order, the released entries and those last delivered at or before a time, until visit
// returns false. [Group.PrepareClaims] must have been called. visit must not change anything.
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
		l := g.listed()
		l.save()
		g.stream.store.Names(l.index, after(l.index), func(name []byte) bool {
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

// indexName returns the name under which a subkey with these entries is indexed; nil if it is not.
func (l *pendingList) indexName(entries []owned) []byte {
	if l.index == nil || len(entries) == 0 {
		return nil
	}
	first := slices.MinFunc(entries, claimOrder)
	return first.id.Append(binary.BigEndian.AppendUint64(slices.Clone(l.index), uint64(first.at)^1<<63))
}

func parseIndexName(name []byte) (first owned, ok bool) {
	if len(name) < 8 {
		return first, false
	}
	first.at = int64(binary.BigEndian.Uint64(name) ^ 1<<63)
	first.id, ok = ReadID(name[8:])
	return first, ok
}

// updateIndex indexes the open subkey by its current entries.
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
