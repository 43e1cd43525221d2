package command

import (
	"math"

	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/census"
)

// CensusRange is like [CountRange], and also reports TTLs and the biggest keys. [Reply.Census] decodes its reply.
func CensusRange(r slot.Range) Operation { return New("census", number(r.First), number(r.Last)) }

// TakesCensus reports whether [CensusRange] or [CountRange] has made the operation.
func (op *Operation) TakesCensus() bool {
	return op.CountsKeys() && (op.Spec.Name == "census" || op.Spec.Name == "countkeys")
}

var _ = registerForNodes(&Spec{
	Name: "census", Arity: 3, Flags: SpecReadOnly | SpecCountsKeys, Target: TargetSlot, FeatureLevel: feature.Level11,
	Options: checkNumbers(1, 2), Exec: takeCensus,
})

// The reply is an array:
//
//	next slot, keys, expires, TTL sum (the bits of a float64), records read, { name, type, length }*
const censusHead, bigKeyFields = 5, 3

func takeCensus(tx Tx, args [][]byte) Reply {
	c, next := tx.Census(walkOf(args))
	fields := []Reply{
		IntReply(int64(next)), IntReply(c.Keys), IntReply(c.Expires), IntReply(int64(math.Float64bits(c.TTL))),
		IntReply(c.Read),
	}
	for _, key := range c.Big {
		fields = append(fields, BulkReply([]byte(key.Name)), BulkReply([]byte(key.Type)), IntReply(key.Length))
	}
	return Reply{Kind: ReplyArray, Array: fields}
}

// Census decodes the reply to [CensusRange], or that to [CountRange], which only has the number of keys. next is the
// slot after those that it covers.
func (r *Reply) Census() (c census.Result, next int, err error) {
	a := r.Array
	switch {
	case r.Kind == ReplyError:
		return c, 0, r.Err
	case len(a) < censusHead || (len(a)-censusHead)%bigKeyFields != 0:
		page, err := r.KeyPage()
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
