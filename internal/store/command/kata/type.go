package kata

import (
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Describe returns the operation that reads the type, revision, size and expiry of a key; see [DecodeDescription].
func Describe(key []byte) command.Operation { return command.New("kata|type", key) }

var _ = Commands.Add(&command.Spec{
	Name: "kata|type", Syntax: "key", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast,
	Group: command.GroupKata, Since: sinceRedis, FeatureLevel: feature.Level5, Complexity: "O(1)", Exec: describe,
	Summary: "Returns what TYPE returns, the revision of a key's record, how many elements it has, or bytes if it is " +
		"a string, and what PEXPIRETIME returns",
})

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
