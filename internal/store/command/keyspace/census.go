package keyspace

import (
	"math"

	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/census"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// CensusRange is like [CountRange], and also reports TTLs and the biggest keys. [DecodeCensus] decodes its reply.
func CensusRange(r slot.Range) command.Operation {
	return command.New("census", syntax.Number(r.First), syntax.Number(r.Last))
}

// TakesCensus reports whether [CensusRange] or [CountRange] has made the operation.
func TakesCensus(op *command.Operation) bool {
	return op.CountsKeys() && (op.Spec.Name == "census" || op.Spec.Name == "countkeys")
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "census", Arity: 3, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	FeatureLevel: feature.Level11, Options: checkNumbers(1, 2), Exec: takeCensus,
})

// The reply is an array:
//
//	next slot, keys, expires, TTL sum (the bits of a float64), records read, { name, type, length }*
const censusHead, bigKeyFields = 5, 3

func takeCensus(tx command.Tx, args [][]byte) command.Reply {
	c, next := tx.Census(walkOf(args))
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

// DecodeCensus decodes the reply to [CensusRange], or that to [CountRange], which only has the number of keys. next is
// the slot after those that it covers.
func DecodeCensus(r *command.Reply) (c census.Result, next int, err error) {
	a := r.Array
	switch {
	case r.Kind == command.ReplyError:
		return c, 0, r.Err
	case len(a) < censusHead || (len(a)-censusHead)%bigKeyFields != 0:
		page, err := DecodeKeyPage(r)
		c.Keys, c.Read = page.Count, page.Count
		return c, int(page.Next), err
	}
	c.Keys, c.Expires, c.TTL, c.Read = a[1].Int, a[2].Int, math.Float64frombits(uint64(a[3].Int)), a[4].Int
	for rest := a[censusHead:]; len(rest) > 0; rest = rest[bigKeyFields:] {
		c.Big = append(c.Big, census.BigKey{
			Name: string(rest[0].Bulk), Size: census.Size{Type: string(rest[1].Bulk), Length: rest[2].Int},
		})
	}
	return c, int(a[0].Int), nil
}
