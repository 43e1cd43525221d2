package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var (
	errStreamID = syntax.Invalidf("Invalid stream ID specified as stream command argument")
	errNoID     = syntax.Invalidf("The ID specified in XADD must be greater than 0-0")
	errLowID    = syntax.Invalidf("The ID specified in XADD is equal or smaller than the target stream top item")
	errLastID   = syntax.Invalidf("The stream has exhausted the last possible ID, unable to add more items")
)

// OpenKey returns the stream under the key. It does not exist if the key is absent.
var OpenKey = datatype.NewOpener(command.TypeStream, Open)

// parseStreamID parses an id, also - and +, which are the lowest and the highest one.
func parseStreamID(arg []byte, missing uint64) (ID, *katakv.Error) {
	switch string(arg) {
	case "-":
		return ID{}, nil
	case "+":
		return MaxID, nil
	}
	return parseExactID(arg, missing)
}

// parseExactID parses an id. One without a sequence number gets the number missing.
func parseExactID(arg []byte, missing uint64) (ID, *katakv.Error) {
	id, ok := ParseID(arg, missing)
	if !ok {
		return id, errStreamID
	}
	return id, nil
}

func idReply(id ID) command.Reply { return command.BulkReply(id.AppendText(nil)) }

// entryReply returns an entry as an array of its id and its fields, which it copies.
func entryReply(e Entry) command.Reply {
	return command.Reply{
		Kind: command.ReplyArray, Array: []command.Reply{idReply(e.ID), command.TextsReply(e.Clone().Fields)},
	}
}

// keep charges the memory of a part of the command's reply, and returns that part. A refusal ends the scan.
func (s *Stream) keep(part command.Reply) command.Reply {
	s.store.Hold(part.Bytes())
	return part
}

// checkStreamAdd validates the arguments of XADD. It also rejects IDMP or IDMPAUTO with an explicit id. The parser
// accepts that combination, because [Replayed] must parse it in Redis's replication stream.
func checkStreamAdd(args [][]byte) *katakv.Error {
	o, err := parseStreamAdd(args)
	if o.producer != nil && o.idAt > 0 && !o.anyID {
		return errIdempotentID
	}
	return err
}

var _ = commands.Add(&command.Spec{
	Name: "xadd", Arity: -5, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "5.0.0",
	Syntax: "key [NOMKSTREAM] [<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] " +
		"[KEEPREF | DELREF | ACKED] [IDMPAUTO pid | IDMP pid iid] <* | id> field value [field value ...]",
	Complexity: "O(1), and O(N) for N entries that are removed", Access: "RW update", Tips: "nondeterministic_output",
	Evidence: command.EvidenceElement, Exec: OpenKey.Then(streamAdd), Options: checkStreamAdd,
	Summary: "Adds an entry to a stream, may remove the oldest ones, and returns the id of the new one",
})

// streamAdd executes XADD: it appends an entry, trims the stream if asked to, and replies with the entry's id. With
// IDMP or IDMPAUTO, a message that the producer has already sent is not added again: only the duplicate counter
// changes, and the reply is the original entry's id.
func streamAdd(tx command.Tx, args [][]byte, s *Stream) command.Reply {
	o, _ := parseStreamAdd(args)
	if !s.Exists() && o.noCreate {
		return command.Reply{}
	}
	iid := o.idempotencyID()
	if iid != nil {
		if id, repeated := s.Idempotency().Find(o.producer, iid); repeated {
			s.Idempotency().Duplicates++
			s.Save()
			return idReply(id)
		}
	}
	if s.LastID() == MaxID {
		return command.ErrorReply(errLastID)
	}
	id, ok := o.newID(s.LastID(), tx.Present())
	if !ok {
		return command.ErrorReply(errLowID)
	}
	s.Add(id, o.fields)
	if iid != nil {
		s.Idempotency().Record(o.producer, iid, id)
	}
	removed := 0
	if o.trims {
		removed = s.Trim(o.trimming)
	}
	s.Save()
	tx.Event(keyevent.Stream, "xadd", args[1])
	if removed > 0 {
		tx.Event(keyevent.Stream, "xtrim", args[1])
	}
	return idReply(id)
}

// newID chooses the id of XADD's new entry, which must be above last, the stream's last id. ok is false if that is
// impossible. For *, it uses the time now, or the successor of last if the clock has not passed last, so ids ascend
// even if the clock steps back. For "ms-*" in the millisecond of last, it takes the next sequence number.
func (o *streamAddOptions) newID(last ID, now int64) (id ID, ok bool) {
	switch {
	case o.anyID && uint64(now) > last.Ms:
		return ID{Ms: uint64(now)}, true
	case o.anyID:
		return last.Next()
	case o.anySeq && o.id.Ms == last.Ms:
		id, ok = last.Next()
		return id, ok && id.Ms == last.Ms
	}
	return o.id, last.Less(o.id)
}

var _ = commands.Add(&command.Spec{
	Name: "xlen", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "5.0.0",
	Complexity: "O(1)", Access: "RO", Exec: datatype.Length(command.TypeStream),
	Summary: "Returns how many entries a stream has",
})
