package keyspace

import (
	"encoding/binary"
	"iter"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/store/syntax"
)

// KeyCountsRange is like [CountRange], and also reports TTLs and the biggest keys. [DecodeKeyCounts] decodes its reply.
func KeyCountsRange(r slot.Range) command.Operation {
	return command.New("census", syntax.Number(r.First), syntax.Number(r.Last))
}

// EstimateRange is like [KeyCountsRange], but takes about a millisecond at most, and may return an estimate.
func EstimateRange(r slot.Range) command.Operation {
	return command.New("estimatekeys", syntax.Number(r.First), syntax.Number(r.Last))
}

// AsksKeyCounts reports whether an operation on a range of slots uses the cached key counts.
func AsksKeyCounts(op *command.Operation) bool {
	if !op.CountsKeys() {
		return false
	}
	name := op.Spec.Name
	return name == "census" || name == "countkeys" || name == "estimatekeys" || name == "samplekey"
}

// briefCountFlags are those of a command that needs the cached key counts, but reads few records.
const briefCountFlags = command.SpecReadOnly | command.SpecCountsKeys | command.SpecFast

var _ = Commands.AddInternal(&command.Spec{
	Name: "census", Arity: 3, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	Options: checkNumbers(1, 2),
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return execKeyCounts(tx, walkOf(args)) },
}, &command.Spec{
	Name: "estimatekeys", Arity: 3, Flags: briefCountFlags, Target: command.TargetSlot,
	Options: checkNumbers(1, 2),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		w := walkOf(args)
		w.Brief = true
		return execKeyCounts(tx, w)
	},
})

// The reply is an array:
//
//	next slot, keys, expires, TTL sum (the bits of a float64), records read, { name, type, length }*
//
// An estimate has the bitwise complement of the records read, which is negative.
const keyCountsHead, bigKeyFields = 5, 3

// execKeyCounts executes [KeyCountsRange]. It returns the shard's key statistics for a range of slots: the numbers of
// keys and of keys with a TTL, how many records the count has read, and the biggest keys. The reply starts with the
// slot after those that it covers. The TTL sum is a float, and is sent as its bits.
func execKeyCounts(tx command.Tx, w command.Walk) command.Reply {
	c, next := tx.KeyCounts(w)
	if c.Estimated {
		c.Read = ^c.Read
	}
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

// DecodeKeyCounts decodes a shard's key statistics from the reply to [KeyCountsRange]. next is the slot after
// those that the reply covers.
func DecodeKeyCounts(r *command.Reply) (c keycounts.Result, next int, err error) {
	a := r.Array
	switch {
	case r.Kind == command.ReplyError:
		return c, 0, r.Err
	case len(a) < keyCountsHead || (len(a)-keyCountsHead)%bigKeyFields != 0:
		return c, 0, command.Malformed("reply of kind %d has no key counts", r.Kind)
	}
	c.Keys, c.Expires, c.TTL, c.Read = a[1].Int, a[2].Int, math.Float64frombits(uint64(a[3].Int)), a[4].Int
	if c.Read < 0 {
		c.Read, c.Estimated = ^c.Read, true
	}
	for rest := a[keyCountsHead:]; len(rest) > 0; rest = rest[bigKeyFields:] {
		c.Big = append(c.Big, keycounts.BigKey{
			Name: string(rest[0].Bulk), Size: keycounts.Size{Type: string(rest[1].Bulk), Length: rest[2].Int},
		})
	}
	return c, int(a[0].Int), nil
}

// Sample is a random key of a shard.
type Sample struct {
	Key   []byte
	Found bool
	// Keys is about how many keys the shard has. Outdated is set if they should be counted, for better samples.
	Keys     int64
	Outdated bool
}

// Sampler is what [SampleRange] needs of a [command.Tx].
type Sampler interface {
	// SampleKey draws a key of a walk by the cached key counts. It may find none although there are some.
	SampleKey(w command.Walk) Sample
}

// SampleRange returns the operation that draws a key from all slots of a shard. [DecodeSample] decodes its reply.
func SampleRange(r slot.Range) command.Operation {
	return command.New("samplekey", syntax.Number(r.First), syntax.Number(r.Last))
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "samplekey", Arity: 3, Flags: briefCountFlags, Target: command.TargetSlot,
	Options: checkNumbers(1, 2), Exec: sampleKey,
})

// sampleKey executes [SampleRange]. The reply is an array of the key or nil, the number of keys, and 1 if outdated.
func sampleKey(tx command.Tx, args [][]byte) command.Reply {
	s := Sample{Keys: 1} // the tests' store cannot sample. This answer makes the caller find a key by a scan
	if sampler, ok := tx.(Sampler); ok {
		s = sampler.SampleKey(walkOf(args))
	}
	fields := []command.Reply{{}, command.IntReply(s.Keys), command.FlagReply(s.Outdated)}
	if s.Found {
		fields[0] = command.BulkReply(s.Key)
	}
	return command.Reply{Kind: command.ReplyArray, Array: fields}
}

// DecodeSample decodes the reply to [SampleRange]. An error counts as a shard with keys, of which none was found.
func DecodeSample(r *command.Reply) Sample {
	a := r.Array
	if len(a) != 3 {
		return Sample{Keys: 1}
	}
	return Sample{
		Key: a[0].Bulk, Found: a[0].Kind == command.ReplyBulk, Keys: max(a[1].Int, 0), Outdated: a[2].Int != 0,
	}
}

// CountSlots returns the operation that counts the keys of each slot in a range. Its reply is a [KeyPage] for
// [KeyPage.SlotCounts].
func CountSlots(r slot.Range) command.Operation {
	return command.New("countslots", syntax.Number(r.First), syntax.Number(r.Last))
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "countslots", Arity: 3, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	Options: checkNumbers(1, 2), Exec: countSlots,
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
