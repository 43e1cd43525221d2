package gather

import "github.com/katakv/katakv"

// An atomic round sees no part of a cross-shard transaction. Each shard gets a settled index: that of an entry which
// was committed before the round was sent to any shard. It answers only if it has applied no transaction to the
// documents after that entry. Every transaction in any view was then prepared on all its shards before their read
// barriers, which wait for it.
//
// Otherwise the shard is overtaken, and replies with a newer index. The round then has another pass.

// optimisticPasses is how many passes of a round do without a hold. The first one fails after any transaction since the
// node's last search, and a failed pass costs little more than a round trip.
const optimisticPasses = 3

// Settled has the highest committed index that a node knows of each shard. A shard is named by its first slot.
type Settled interface {
	Index(first katakv.Slot) katakv.Index
	Raise(first katakv.Slot, to katakv.Index)
}

// NeedsHold reports whether transactions keep overtaking the round, and how many holds were too short for it. The
// caller must then hold them back, raise [Gather.Settled] to the shards' present indexes, and call [Gather.Held].
func (g *Gather) NeedsHold() (failures int, needed bool) {
	return g.passes - optimisticPasses, g.awaitsHold
}

// Held makes the next step ask all shards at once, and end the hold with this ID.
func (g *Gather) Held(id uint64) {
	g.awaitsHold, g.hold = false, id
	for i := range g.missing {
		g.settle(&g.missing[i])
	}
}

// settle makes a fragment ask for a new answer, with the newest settled index.
func (g *Gather) settle(p *fragment) {
	p.answer, p.answered, p.settled = nil, false, g.Settled.Index(p.First)
}

// isTorn reports whether the answers of a complete pass may have a part of a transaction. That includes those of a
// single shard that has turned out to be split.
func (g *Gather) isTorn() bool {
	return g.overtaken || g.wantsAtomic && !g.atomic && len(g.done) > 1
}

// repeatRound begins another pass. A shard that has answered only repeats its check, after a new read barrier. If it
// passes, a new view would have the same transactions as the old one.
func (g *Gather) repeatRound() {
	g.missing, g.done = g.done, g.missing
	for i := range g.missing {
		if !g.atomic || !g.missing[i].answered {
			g.settle(&g.missing[i])
		}
	}
	g.passes++
	g.atomic, g.overtaken, g.awaitsHold = true, false, g.passes >= optimisticPasses
}

// handleCheck handles an outcome that has only the result of a shard's check. It returns false if that is not from the
// fragment's shard, but from one that it is split from.
func (g *Gather) handleCheck(p fragment, o outcome) bool {
	if katakv.Slot(o.b) != p.First {
		return false
	}
	if o.kind == overtaken {
		g.Settled.Raise(p.First, katakv.Index(o.a))
		g.overtaken, p.answered = true, false
	}
	g.done = append(g.done, p)
	return true
}
