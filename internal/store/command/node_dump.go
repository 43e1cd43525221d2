package command

import "github.com/katakv/katakv"

var errDumpReply = katakv.Errorf(katakv.CodeInternal, "a leader sent an invalid reply to the read of a key")

// DumpRecord returns the atomic read of a key's description and whole value. Decode its reply with
// [Reply.DumpedRecord].
func DumpRecord(database uint8, key []byte) Operation {
	both := Transaction{DB: database, Commands: []Operation{Describe(key), New("dump", key)}}
	op, _ := both.Operation()
	return op
}

// DumpedRecord decodes the reply to [DumpRecord]. The record's value is the payload of DUMP.
func (r *Reply) DumpedRecord() (record Record, exists bool, refusal *katakv.Error) {
	switch {
	case r.Kind == ReplyError:
		return record, false, r.Err
	case len(r.Array) != 2:
		return record, false, errDumpReply
	case r.Array[1].Kind == ReplyError:
		return record, false, r.Array[1].Err
	}
	record, exists, err := r.Array[0].Description()
	if err != nil {
		return record, false, errDumpReply
	}
	record.Value = r.Array[1].Bulk
	return record, exists, nil
}
