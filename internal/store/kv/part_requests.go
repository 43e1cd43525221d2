package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// If a transaction has a request id, each slot remembers the replies to its own commands. So a retry finds them also if
// the shard was split meanwhile. The coordinator divides commands by slot for that.

// slotShare is what one slot has of a part.
type slotShare struct {
	slot katakv.Slot
	// commands are positions in the part's commands. There are none if the slot only has watched keys.
	commands    []int
	fingerprint uint64
}

// sharesOf divides a part by slots.
func sharesOf(p *txn.Part) []slotShare {
	var shares []slotShare
	at := make(map[katakv.Slot]int)
	of := func(s katakv.Slot) *slotShare {
		if _, known := at[s]; !known {
			at[s], shares = len(shares), append(shares, slotShare{slot: s})
		}
		return &shares[at[s]]
	}
	for i := range p.Commands {
		op := &p.Commands[i]
		share := of(op.Slot())
		share.commands = append(share.commands, i)
		share.fingerprint = (share.fingerprint+uint64(op.DB))*fingerprintStep + layout.Fingerprint(op)
	}
	for _, w := range p.Watched {
		of(slot.In(w.DB, w.Key))
	}
	return shares
}

// recallPart returns the answer that the slots remember of an earlier attempt with the same request id. That attempt
// had all of them in one part, since shards are never merged.
func (t *tx) recallPart(p *txn.Part) (answer txn.PartAnswer, recalled bool) {
	e, shares, known := t.writer, sharesOf(p), 0
	answer = txn.PartAnswer{Outcome: txn.PartRecalled, Replies: make([]command.Reply, len(p.Commands))}
	for _, share := range shares {
		if !t.ownsSlot(share.slot) {
			return answer, false
		}
		r, found := t.remembered(layout.RequestID{Slot: share.slot, Id: p.Once.ID})
		switch {
		case !found || e.draft.state.Clock >= r.Until:
			continue
		case r.Fingerprint != share.fingerprint:
			t.refuse(errOtherRequest)
			return answer, false
		case r.Reply.Kind == command.ReplyNil:
			return txn.PartAnswer{Outcome: txn.PartChanged}, true
		}
		known++
		for i := range min(len(r.Reply.Array), len(share.commands)) {
			answer.Replies[share.commands[i]] = r.Reply.Array[i]
		}
	}
	switch {
	case known > 0 && known < len(shares):
		t.refuse(errOtherRequest)
	case known == 0 && e.draft.state.Remembered >= katakv.MaxRememberedBytes:
		t.refuse(errFull)
	}
	return answer, known > 0 && t.refusal == nil
}

// rememberPart stores the replies to a part under the request id of its transaction. nil means that a watched key has
// changed.
func (t *tx) rememberPart(p *txn.Part, replies []command.Reply) {
	e := t.writer
	for _, share := range sharesOf(p) {
		var reply command.Reply
		if replies != nil {
			reply.Kind = command.ReplyArray
			for _, i := range share.commands {
				reply.Array = append(reply.Array, replies[i])
			}
		}
		id := layout.RequestID{Slot: share.slot, Id: p.Once.ID}
		if old, found := t.remembered(id); found {
			e.forget(id, old.Until)
		}
		e.rememberReply(id, p.Once, share.fingerprint, &reply)
	}
}
