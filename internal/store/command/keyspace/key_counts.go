package keyspace

import (
	"encoding/binary"
	"iter"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/store/syntax"
)

// KeyCountsRange is like [CountRange], and also reports TTLs and the biggest keys. [DecodeKeyCounts] decodes its reply.
func KeyCountsRange(r slot.Range) command.Operation {
	return command.New("census", syntax.Number(r.First), syntax.Number(r.Last))
}

// AsksKeyCounts reports whether [KeyCountsRange] or [CountRange] has made the operation.
func AsksKeyCounts(op *command.Operation) bool {
	return op.CountsKeys() && (op.Spec.Name == "census" || op.Spec.Name == "countkeys")
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "census", Arity: 3, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	FeatureLevel: feature.KeyCounts, Options: checkNumbers(1, 2), Exec: execKeyCounts,
})

// The reply is an array:
//
//	next slot, keys, expires, TTL sum (the bits of a float64), records read, { name, type, length }*
const keyCountsHead, bigKeyFields = 5, 3

// execKeyCounts executes [KeyCountsRange]. It returns the shard's key statistics for a range of slots: the numbers of
// keys and of keys with a TTL, how many records the count has read, and the biggest keys. The reply starts with the
// slot after those that it covers. The TTL sum is a float, and is sent as its bits.
func execKeyCounts(tx command.Tx, args [][]byte) command.Reply {
	c, next := tx.KeyCounts(walkOf(args))
	fields := []command.Reply{
		command.IntReply(int64(next)), command.IntReply(c.Keys), command.IntReply(c.Expires),
		command.IntReply(int64(math.Float64bits(c.TTL))),
		command.IntReply(c.Read),
	}
	for _, key := range c.Big {
		fields = append(fields, command.BulkReply([]byte(key.Name)), command.BulkReply([]byte(key.Type)),
			command.IntReply(key.Length))
	}
	return command.Reply{Kind: command.ReplyArray, Array: fields}
}

// DecodeKeyCounts decodes a shard's key statistics from the reply to [KeyCountsRange]. It also accepts the reply to
// [CountRange], which callers send at lower feature levels, and which only has the number of keys. next is the slot
// after those that the reply covers.
func DecodeKeyCounts(r *command.Reply) (c keycounts.Result, next int, err error) {
	a := r.Array
	switch {
	case r.Kind == command.ReplyError:
		return c, 0, r.Err
	case len(a) < keyCountsHead || (len(a)-keyCountsHead)%bigKeyFields != 0:
		page, err := DecodeKeyPage(r)
		c.Keys, c.Read = page.Count, page.Count
		return c, int(page.Next), err
	}
	c.Keys, c.Expires, c.TTL, c.Read = a[1].Int, a[2].Int, math.Float64frombits(uint64(a[3].Int)), a[4].Int
	for rest := a[keyCountsHead:]; len(rest) > 0; rest = rest[bigKeyFields:] {
		c.Big = append(c.Big, keycounts.BigKey{
			Name: string(rest[0].Bulk), Size: keycounts.Size{Type: string(rest[1].Bulk), Length: rest[2].Int},
		})
	}
	return c, int(a[0].Int), nil
}

// CountSlots returns the operation that counts the keys of each slot in a range. Its reply is a [KeyPage] for
// [KeyPage.SlotCounts].
func CountSlots(r slot.Range) command.Operation {
	return command.New("countslots", syntax.Number(r.First), syntax.Number(r.Last))
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "countslots", Arity: 3, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	FeatureLevel: feature.KeyCounts, Options: checkNumbers(1, 2), Exec: countSlots,
})

// slotCountBytes is the length of a slot (u16) with its number of keys (u64). A page lists these in place of keys.
const slotCountBytes = 2 + 8

// countSlots executes [CountSlots]: it counts the shard's keys in each slot of a range. The reply reuses the format of
// a [KeyPage], with a pair of slot and count in place of each key. Empty slots are left out.
func countSlots(tx command.Tx, args [][]byte) command.Reply {
	counts := make([]uint64, katakv.SlotCount)
	page := KeyPage{Next: uint64(tx.Walk(walkOf(args), func(s katakv.Slot, _ []byte, _ command.KeyInfo) bool {
		counts[s]++
		return true
	}))}
	for s, n := range counts {
		if n > 0 {
			item := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16(nil, uint16(s)), n)
			page.Keys, page.Count = command.AppendBytes(page.Keys, item), page.Count+1
		}
	}
	return page.Reply()
}

// SlotCounts yields the slots that have keys, and how many, from the reply to [CountSlots].
func (p *KeyPage) SlotCounts() iter.Seq2[katakv.Slot, int64] {
	return func(yield func(katakv.Slot, int64) bool) {
		for item := range p.Keys.All() {
			if len(item) != slotCountBytes ||
				!yield(katakv.Slot(binary.BigEndian.Uint16(item)), int64(binary.BigEndian.Uint64(item[2:]))) {
				return
			}
		}
	}
}

// CountKeys returns the operation that counts the keys of a slot.
func CountKeys(s katakv.Slot) command.Operation {
	return command.New("cluster|countkeysinslot", syntax.Number(s))
}

var _ = Commands.Add(&command.Spec{
	Name: "cluster|countkeysinslot", Syntax: "slot", Arity: 3, Target: command.TargetSlot,
	Flags: command.SpecReadOnly | command.SpecCountsKeys, Group: command.GroupCluster, Since: "3.0.0",
	Complexity: "O(N) for N keys in the slot", ACL: "@slow", Info: "-readonly", Exec: countKeysInSlot,
	Options: syntax.CheckSlot(2),
	Summary: "Counts the keys of a slot, wherever it is led",
})

func countKeysInSlot(tx command.Tx, args [][]byte) command.Reply {
	at, _ := syntax.ParseInt(args[2])
	n, _ := countKeys(tx, command.Walk{First: katakv.Slot(at), Last: katakv.Slot(at)})
	return command.IntReply(n)
}
