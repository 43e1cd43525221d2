package stream

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
)

// Pending is an entry that was delivered to a consumer of a group, which has not acknowledged it.
type Pending struct {
	ID ID
	// Consumer is nil, and DeliveredAt zero, if [Group.Nack] has released the entry.
	Consumer *Consumer
	// DeliveredAt is when it was last delivered, in milliseconds since 1970.
	DeliveredAt int64
	// Deliveries is how often it was delivered.
	Deliveries uint64
}

// IdleFor reports whether the entry was released, or last delivered at least minIdle milliseconds before now.
func (p *Pending) IdleFor(minIdle, now int64) bool {
	return p.Consumer == nil || minIdle <= 0 || now-p.DeliveredAt >= minIdle
}

// CountDelivery increments the number of deliveries, up to the highest that a reply can hold.
func (p *Pending) CountDelivery() { p.Deliveries = min(p.Deliveries+1, math.MaxInt64) }

// Owner returns a copy of the consumer's name, which is empty for a released entry.
func (p *Pending) Owner() []byte {
	if p.Consumer == nil {
		return []byte{}
	}
	return slices.Clone(p.Consumer.Name)
}

// pending are the pending entries of one group. The group's subkey holds how many there are, and up to maxPackedPending
// of them, as appendOwned writes them. More are in lists, whose subkeys have these prefixes:
//
//	group's prefix  'p'                          all entries
//	group's prefix  'q'  number of the consumer  those of the consumer
//
// They go back into the group's subkey when none is left.
type pending struct {
	count     int
	inSubkeys bool
	packed    []owned
	all       *pendingList
	// open has the lists of the consumers that were used last, the latest first. A claim moves entries between two.
	open [2]ownerList
}

// ownerList is the list of the consumer with the number owner, unless it is nil.
type ownerList struct {
	list  *pendingList
	owner uint64
}

func (o ownerList) is(owner uint64) bool { return o.list != nil && o.owner == owner }

func (o ownerList) save() {
	if o.list != nil {
		o.list.save()
	}
}

// maxPackedPending bounds what each delivery and each acknowledgement writes: about 8 bytes for each entry. To change
// an entry in lists writes half as much, but two further records.
const maxPackedPending = 100

// read decodes the pending entries in a consumer group's record. If inSubkeys is set, the record has only their
// count, and the entries are in subkeys of their own. Otherwise they follow, each id as a delta from the previous
// one.
func (p *pending) read(r *codec.Decoder, inSubkeys bool) {
	p.inSubkeys, p.count = inSubkeys, readCount(r)
	if inSubkeys {
		return
	}
	if p.count > maxPackedPending {
		r.Fail()
		return
	}
	p.packed = make([]owned, p.count, p.count+1)
	var last ID
	for i := range p.packed {
		p.packed[i] = readOwned(r, last)
		last = p.packed[i].id
	}
}

func (p *pending) append(dst []byte) []byte {
	return appendOwned(binary.AppendUvarint(dst, uint64(p.count)), p.packed)
}

// groupList returns the group's list of all pending entries, for a group that keeps them in subkeys. The list is
// created on first use, and maintains the claim index (by delivery time) if the group has one.
func (g *Group) groupList() *pendingList {
	if g.pending.all == nil {
		g.pending.all = &pendingList{stream: g.stream, prefix: g.subkeyPrefix(pendingPrefix)}
		if g.claims.enabled {
			g.pending.all.index = g.subkeyPrefix(claimIndexPrefix)
		}
	}
	return g.pending.all
}

// consumerList returns the list of pending entries of the consumer with the number owner, for a group that keeps them
// in subkeys. It saves the open list that it replaces.
func (g *Group) consumerList(owner uint64) *pendingList {
	open := &g.pending.open
	if open[0].is(owner) {
		return open[0].list
	}
	if !open[1].is(owner) {
		open[1].save()
		prefix := appendNumber(g.subkeyPrefix(pendingByOwnerPrefix), owner)
		open[1] = ownerList{&pendingList{stream: g.stream, prefix: prefix}, owner}
	}
	open[0], open[1] = open[1], open[0]
	return open[0].list
}

// saveLists writes the unsaved changes of the open pending lists.
func (p *pending) saveLists() {
	if p.all != nil {
		p.all.save()
	}
	for _, o := range p.open {
		o.save()
	}
}

// PendingCount returns the number of pending entries.
func (g *Group) PendingCount() int { return g.pending.count }

// Pending returns the pending entry with an id.
func (g *Group) Pending(id ID) (p Pending, found bool) {
	o, found := g.owned(id)
	if !found {
		return Pending{}, false
	}
	return g.resolve(&o), true
}

// owned returns the stored form of the pending entry with an id. It looks in the group's pending list if that is in
// subkeys, and otherwise among the few entries that are packed in the group's record.
func (g *Group) owned(id ID) (o owned, found bool) {
	if g.pending.inSubkeys {
		return g.groupList().get(id)
	}
	at, found := findOwned(g.pending.packed, id)
	if !found {
		return owned{}, false
	}
	return g.pending.packed[at], true
}

func (g *Group) resolve(o *owned) Pending {
	if o.owner == noOwner {
		return Pending{ID: o.id, Deliveries: o.deliveries}
	}
	return Pending{ID: o.id, Consumer: g.consumer(o.owner), DeliveredAt: o.at, Deliveries: o.deliveries}
}

// SetPending adds a pending entry, or replaces the one with its id.
func (g *Group) SetPending(p Pending) {
	g.stream.journal.delivered(g, p)
	g.setOwned(owned{p.ID, p.Consumer.number, p.DeliveredAt, p.Deliveries})
}

// countOf returns the counter of an owner's pending entries.
func (g *Group) countOf(owner uint64) *int {
	if owner == noOwner {
		return &g.claims.released
	}
	return &g.consumer(owner).pending
}

// setOwned adds or replaces a pending entry (delivered, but not acknowledged), and keeps the counts of the group and
// its consumers right. If the owner changes, the entry is removed from the previous one. A large group stores each
// entry in two lists, the group's and the owner's. A small one packs them into its record, up to maxPackedPending.
func (g *Group) setOwned(next owned) {
	old, found := g.owned(next.id)
	if !found {
		g.pending.count++
	}
	if !found || old.owner != next.owner {
		*g.countOf(next.owner)++
		if found {
			g.removeFromOwner(&old)
		}
	}
	if g.pending.inSubkeys {
		g.groupList().set(next)
		g.consumerList(next.owner).set(next)
		return
	}
	at, _ := findOwned(g.pending.packed, next.id)
	if found {
		g.pending.packed[at] = next
		return
	}
	g.pending.packed = slices.Insert(g.pending.packed, at, next)
	if g.pending.count > maxPackedPending {
		g.unpackPending()
	}
}

// unpackPending moves the pending entries out of the group's record, which has become too large, into subkeys. Each
// entry goes into two lists: the group's and its consumer's. Few consumers' lists are open at a time, so the
// entries are sorted by consumer first, and each list is opened once.
func (g *Group) unpackPending() {
	packed := g.pending.packed
	g.pending.packed, g.pending.inSubkeys = nil, true
	for _, o := range packed {
		g.groupList().set(o)
	}
	slices.SortStableFunc(packed, func(a, b owned) int { return cmp.Compare(a.owner, b.owner) })
	for _, o := range packed {
		g.consumerList(o.owner).set(o)
	}
}

// removeFromOwner removes a pending entry from its consumer's count and list, when it is acknowledged or changes its
// owner. The group's own count and list are left to the caller.
func (g *Group) removeFromOwner(o *owned) {
	count := g.countOf(o.owner)
	if *count--; *count < 0 {
		g.stream.damaged("corrupt consumer: pending count too low")
	}
	if g.pending.inSubkeys {
		g.consumerList(o.owner).delete(o.id)
	}
}

// DeletePending removes an entry from the pending entries of the group and of its consumer, as XACK does, and reports
// whether it was pending. A group whose lists in subkeys become empty returns to the compact form, in which pending
// entries are packed into its record.
func (g *Group) DeletePending(id ID) bool {
	o, found := g.owned(id)
	if !found {
		return false
	}
	g.stream.journal.acknowledged(g, id)
	g.removeFromOwner(&o)
	g.pending.count--
	if g.pending.inSubkeys {
		g.groupList().delete(id)
		g.packPending()
		return true
	}
	at, _ := findOwned(g.pending.packed, id)
	g.pending.packed = slices.Delete(g.pending.packed, at, at+1)
	return true
}

// packPending switches the group back to packed pending entries if its lists have become empty.
func (g *Group) packPending() {
	if g.pending.count <= 0 {
		g.pending.saveLists()
		g.pending.inSubkeys = false
	}
}

// deletePendingOf deletes the pending entries of a consumer that is being deleted. In the group's list they are mixed
// with those of other consumers, and are deleted one by one. The consumer's own list goes with one range deletion.
func (g *Group) deletePendingOf(c *Consumer) {
	g.pending.count -= c.pending
	if !g.pending.inSubkeys {
		g.pending.packed = slices.DeleteFunc(g.pending.packed, func(o owned) bool { return o.owner == c.number })
		return
	}
	own := g.consumerList(c.number)
	var ids []ID
	own.ascend(ID{}, func(o *owned) bool {
		ids = append(ids, o.id)
		return true
	})
	for _, id := range ids {
		g.groupList().delete(id)
	}
	g.stream.store.DeleteSubkeys(own.prefix, appendNumber(g.subkeyPrefix(pendingByOwnerPrefix), c.number+1))
	g.pending.open[0] = ownerList{} // drop the cached list of the consumer, which must not be written again
	g.packPending()
}

// EachPending visits the pending entries with ids at or after from, in order, until visit returns false: those of the
// consumer of, or all if that is nil. A large group has a list in subkeys for each case. A small one filters the
// entries that are packed in its record. visit must not change anything.
func (g *Group) EachPending(from ID, of *Consumer, visit func(Pending) bool) {
	each := func(o *owned) bool { return visit(g.resolve(o)) }
	switch {
	case g.pending.inSubkeys && of != nil:
		g.consumerList(of.number).ascend(from, each)
	case g.pending.inSubkeys:
		g.groupList().ascend(from, each)
	default:
		at, _ := findOwned(g.pending.packed, from)
		for i := range g.pending.packed[at:] {
			if o := &g.pending.packed[at+i]; (of == nil || o.owner == of.number) && !each(o) {
				return
			}
		}
	}
}

// LastPending returns the highest id of a pending entry; 0-0 if there is none.
func (g *Group) LastPending() (last ID) {
	if g.pending.inSubkeys {
		return g.groupList().highest()
	}
	if n := len(g.pending.packed); n > 0 {
		last = g.pending.packed[n-1].id
	}
	return last
}
