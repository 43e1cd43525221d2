package kata

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

var errDumpReply = katakv.Errorf(katakv.CodeInternal, "a leader sent an invalid reply to the read of a key")

// DumpRecord returns the atomic read of a key's description and whole value. Decode its reply with
// [DecodeDumpedRecord].
func DumpRecord(database uint8, key []byte) command.Operation {
	both := txn.Transaction{DB: database, Commands: []command.Operation{Describe(key), command.New("dump", key)}}
	op, _ := both.Operation()
	return op
}

// DecodeDumpedRecord decodes the reply to [DumpRecord]. The record's value is the payload of DUMP.
func DecodeDumpedRecord(r *command.Reply) (record Record, exists bool, refusal *katakv.Error) {
	switch {
	case r.Kind == command.ReplyError:
		return record, false, r.Err
	case len(r.Array) != 2:
		return record, false, errDumpReply
	case r.Array[1].Kind == command.ReplyError:
		return record, false, r.Array[1].Err
	}
	record, exists, err := DecodeDescription(&r.Array[0])
	if err != nil {
		return record, false, errDumpReply
	}
	record.Value = r.Array[1].Bulk
	return record, exists, nil
}
