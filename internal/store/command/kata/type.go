package kata

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Describe returns the operation that reads the type, revision, size and expiry of a key; see [DecodeDescription].
func Describe(key []byte) command.Operation { return command.New("kata|type", key) }

var _ = Commands.Add(&command.Spec{
	Name: "kata|type", Syntax: "key", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast | command.SpecNoTouch,
	Group: command.GroupKata, Since: sinceRedis, Complexity: "O(1)",
	PermissionOf: "type", Exec: describe,
	Summary: "Returns what TYPE returns, the revision of a key's record, how many elements it has, or bytes if it is " +
		"a string, and what PEXPIRETIME returns",
})

// describe executes KATA TYPE. It returns a key's type, revision, size and expiry time without reading the value, or
// nil if the key is absent. As in PEXPIRETIME, -1 means no expiry.
func describe(tx command.Tx, args [][]byte) command.Reply {
	v := tx.Find(args[2])
	if !v.Found() {
		return command.Reply{}
	}
	expireAt := v.ExpireAt
	if expireAt == 0 {
		expireAt = -1
	}
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.StatusReply(v.Type.String()), command.RevisionReply(v.Revision),
		command.IntReply(int64(v.Size)), command.IntReply(expireAt),
	}}
}

// DecodeDescription decodes the reply to [Describe]. found is false if the key is absent. For a string, Elements is its
// length in bytes. The record has neither Key nor Value. Any other reply is an error that wraps [command.ErrMalformed].
func DecodeDescription(r *command.Reply) (record Record, found bool, err error) {
	a := r.Array
	switch {
	case r.Kind == command.ReplyNil:
		return Record{}, false, nil
	case r.Kind != command.ReplyArray || len(a) != 4 || a[2].Kind != command.ReplyInt || a[3].Kind != command.ReplyInt:
		return Record{}, false, command.Malformed("reply of kind %d describes no key", r.Kind)
	}
	if record.Type = command.TypeNamed(string(a[0].Bulk)); record.Type == command.TypeNone {
		return Record{}, false, command.Malformed("type %q", syntax.Printable(a[0].Bulk))
	}
	record.Elements, record.ExpireAt = int(a[2].Int), max(a[3].Int, 0)
	record.Revision, err = a[1].Revision()
	return record, err == nil, err
}

var errDumpReply = katakv.Errorf(katakv.CodeInternal, "a leader sent an invalid reply to the read of a key")

// DumpRecord returns the atomic read of a key's description and whole value. Decode its reply with
// [DecodeDumpedRecord].
func DumpRecord(database uint8, key []byte) command.Operation {
	both := txn.Transaction{DB: database, Commands: []command.Operation{Describe(key), command.New("dump", key)}}
	op, _ := both.Operation()
	return op
}

// DecodeDumpedRecord decodes the reply to [DumpRecord], a transaction of KATA TYPE and DUMP. The record's value is the
// payload of DUMP. refusal is the error of the transaction or of DUMP, or reports a malformed reply.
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
