package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// errKnownRequest refuses the second of two attempts to remember the same request. Nobody sees it: the node looks for
// the remembered reply then.
var errKnownRequest = katakv.Errorf(katakv.CodeReused, "this request was executed meanwhile")

// Recall implements [command.Tx].
func (t *tx) Recall(key, id []byte, fingerprint uint64) command.Reply {
	s := slot.In(t.database, key)
	if !t.mayUse(s, key) { // a transaction that has locked the key may be about to remember the request
		return command.Reply{}
	}
	known, found := t.remembered(layout.RequestID{Database: t.database, Slot: s, Id: id})
	switch {
	case !found || known.Reply.LacksSlots():
		return command.Reply{}
	case known.Fingerprint != fingerprint:
		return command.ErrorReply(errOtherRequest)
	}
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{known.Reply}}
}

// Remember implements [command.Tx]. The trial of a transaction's part only checks whether it is possible.
func (t *tx) Remember(key []byte, r *txn.Remembered) {
	if !t.mayWrite(key) {
		return
	}
	e := t.writer
	d, id := &e.draft, layout.RequestID{Database: t.database, Slot: slot.In(t.database, key), Id: r.ID}
	known, found := t.remembered(id)
	if d.trial == nil {
		switch {
		case found && d.state.Clock < known.Until && !known.Reply.LacksSlots(): // else the shard has tried it alone
			t.refuse(errKnownRequest)
		case r.Reply.Bytes() > katakv.MaxRememberedReplyBytes:
			t.refuse(errLargeReply)
		case d.state.Remembered >= katakv.MaxRememberedBytes:
			t.refuse(errFull)
		}
		if t.refusal != nil || t.locks.inPart {
			return
		}
	}
	if found {
		e.forget(id, known.Until)
	}
	e.rememberReply(id, &r.Once, r.Fingerprint, &r.Reply)
}

// Fingerprint returns a checksum of commands that take effect together, to detect that a client uses one request id for
// different ones. For a single command it is the one that a shard remembers.
func Fingerprint(commands []command.Operation) uint64 {
	sum := layout.Fingerprint(&commands[0])
	for i := range commands[1:] {
		sum = sum*fingerprintStep + layout.Fingerprint(&commands[1+i])
	}
	return sum
}

// fingerprintStep makes the order of commands count.
const fingerprintStep = 1099511628211
