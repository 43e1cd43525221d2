package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/stream"
)

var (
	errStreamID = katakv.Errorf(katakv.CodeInvalid, "Invalid stream ID specified as stream command argument")
	errNoID     = katakv.Errorf(katakv.CodeInvalid, "The ID specified in XADD must be greater than 0-0")
	errLowID    = katakv.Errorf(katakv.CodeInvalid,
		"The ID specified in XADD is equal or smaller than the target stream top item")
	errLastID = katakv.Errorf(katakv.CodeInvalid,
		"The stream has exhausted the last possible ID, unable to add more items")
)

// StreamLevel returns the feature level that is needed to store a stream with a head.
func StreamLevel(head []byte) katakv.FeatureLevel {
	return max(feature.Level8, redis8LevelIf(stream.IsExtended(head)))
}

// openStream returns the stream under the key. It does not exist if the key is absent.
func openStream(tx Tx, key []byte) (*stream.Stream, *katakv.Error) {
	elements, err := open(tx, key, TypeStream)
	if err != nil {
		return nil, err
	}
	return stream.Open(elements), nil
}

// parseStreamID parses an id, also - and +, which are the lowest and the highest one.
func parseStreamID(arg []byte, missing uint64) (stream.ID, *katakv.Error) {
	switch string(arg) {
	case "-":
		return stream.ID{}, nil
	case "+":
		return stream.MaxID, nil
	}
	return parseExactID(arg, missing)
}

// parseExactID parses an id. One without a sequence number gets the number missing.
func parseExactID(arg []byte, missing uint64) (stream.ID, *katakv.Error) {
	id, ok := stream.ParseID(arg, missing)
	if !ok {
		return id, errStreamID
	}
	return id, nil
}

func idReply(id stream.ID) Reply { return BulkReply(id.AppendText(nil)) }

// entryReply returns an entry as an array of its id and its fields, which it copies.
func entryReply(e stream.Entry) Reply {
	return Reply{Kind: ReplyArray, Array: []Reply{idReply(e.ID), TextsReply(e.Clone().Fields)}}
}

func checkStreamAdd(args [][]byte) *katakv.Error {
	o, err := parseStreamAdd(args)
	if o.producer != nil && o.idAt > 0 && !o.anyID {
		return errIdempotentID
	}
	return err
}

var _ = register(&Spec{
	Name: "xadd", Arity: -5, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupStream, Since: "5.0.0",
	Syntax: "key [NOMKSTREAM] [<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] " +
		"[KEEPREF | DELREF | ACKED] [IDMPAUTO pid | IDMP pid iid] <* | id> field value [field value ...]",
	optionsFeatureLevel: func(args [][]byte) katakv.FeatureLevel {
		o, _ := parseStreamAdd(args)
		return redis8LevelIf(o.producer != nil)
	},
	Complexity: "O(1), and O(N) for N entries that are removed", Exec: streamAdd, Options: checkStreamAdd,
	Summary: "Adds an entry to a stream, may remove the oldest ones, and returns the id of the new one",
})

func streamAdd(tx Tx, args [][]byte) Reply {
	o, _ := parseStreamAdd(args)
	s, err := openStream(tx, args[1])
	switch {
	case err != nil:
		return ErrorReply(err)
	case !s.Exists() && o.keepAbsent:
		return Reply{}
	}
	iid := o.idempotencyID()
	if iid != nil {
		if id, repeated := s.Idempotency().Find(o.producer, iid); repeated {
			s.Idempotency().Duplicates++
			s.Save()
			return idReply(id)
		}
	}
	if s.LastID() == stream.MaxID {
		return ErrorReply(errLastID)
	}
	id, ok := o.newID(s.LastID(), tx.Now())
	if !ok {
		return ErrorReply(errLowID)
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

// newID returns the id of a new entry in a stream with a last id, and false if that is not lower.
func (o *streamAddOptions) newID(last stream.ID, now int64) (id stream.ID, ok bool) {
	switch {
	case o.anyID && uint64(now) > last.Ms:
		return stream.ID{Ms: uint64(now)}, true
	case o.anyID:
		return last.Next()
	case o.anySeq && o.id.Ms == last.Ms:
		id, ok = last.Next()
		return id, ok && id.Ms == last.Ms
	}
	return o.id, last.Less(o.id)
}

var _ = register(&Spec{
	Name: "xlen", Syntax: "key", Arity: 2, Flags: SpecReadOnly | SpecFast, Group: GroupStream, Since: "5.0.0",
	Complexity: "O(1)", Exec: streamLength, Summary: "Returns how many entries a stream has",
})

func streamLength(tx Tx, args [][]byte) Reply {
	v := tx.Find(args[1])
	if v.Found() && v.Type != TypeStream {
		return ErrorReply(errWrongType)
	}
	return IntReply(int64(v.Size))
}
