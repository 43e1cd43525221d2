package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
)

// HoldWrites returns the operation that makes the leader of a shard propose nothing for a moment. It is answered with
// the index of the last entry in the leader's log, once that entry is applied. See docs/decisions/0045.
func HoldWrites(shard katakv.ShardID) Operation { return New("holdwrites", number(shard)) }

// ResumeWrites returns the operation that ends the effect of [HoldWrites]. It is answered with the applied index and
// the slots that the shard has there; see [Reply.SlotRange]. Like a strong read, it sees all acknowledged writes.
func ResumeWrites(shard katakv.ShardID) Operation { return New("resumewrites", number(shard)) }

// HoldsWrites reports whether the operation is one of HoldWrites.
func (op *Operation) HoldsWrites() bool { return op.Spec == holdSpec }

// ResumesWrites reports whether the operation is one of ResumeWrites.
func (op *Operation) ResumesWrites() bool { return op.Spec == resumeSpec }

var holdSpec = &Spec{
	Name: "holdwrites", Arity: 2, Target: TargetShard, Flags: SpecReadOnly | SpecAsksLeader, Options: checkShard,
	FeatureLevel: feature.Level9,
}

var resumeSpec = &Spec{
	Name: "resumewrites", Arity: 2, Target: TargetShard, Flags: SpecReadOnly | SpecAsksLeader, Options: checkShard,
	FeatureLevel: feature.Level9,
}

var _ = registerForNodes(holdSpec, resumeSpec)

// SlotRangeReply returns a reply with the slots of a shard; nil, those of the meta shard, gives an empty array.
func SlotRangeReply(slots *slot.Range) Reply {
	r := Reply{Kind: ReplyArray}
	if slots != nil {
		r.Array = []Reply{IntReply(int64(slots.First)), IntReply(int64(slots.Last))}
	}
	return r
}

// SlotRange decodes the reply to [ResumeWrites] of a shard with data. Any other reply is an error that wraps
// [ErrMalformed].
func (r *Reply) SlotRange() (slot.Range, error) {
	a := r.Array
	if r.Kind != ReplyArray || len(a) != 2 || a[0].Kind != ReplyInt || a[1].Kind != ReplyInt ||
		a[0].Int < 0 || a[0].Int > a[1].Int || a[1].Int >= katakv.SlotCount {
		return slot.Range{}, malformed("reply of kind %d is no range of slots", r.Kind)
	}
	return slot.Range{First: katakv.Slot(a[0].Int), Last: katakv.Slot(a[1].Int)}, nil
}
