package command

import "github.com/katakv/katakv/internal/base/feature"

// Describe returns the operation that reads the type, revision, size and expiry of a key; see [Reply.Description].
func Describe(key []byte) Operation { return New("kata|type", key) }

var _ = register(&Spec{
	Name: "kata|type", Syntax: "key", Arity: 3, Flags: SpecReadOnly | SpecFast, Group: GroupKata, Since: sinceRedis,
	FeatureLevel: feature.Level5, Complexity: "O(1)", Exec: describe,
	Summary: "Returns what TYPE returns, the revision of a key's record, how many elements it has, or bytes if it is " +
		"a string, and what PEXPIRETIME returns",
})

func describe(tx Tx, args [][]byte) Reply {
	v := tx.Find(args[2])
	if !v.Found() {
		return Reply{}
	}
	expireAt := v.ExpireAt
	if expireAt == 0 {
		expireAt = -1
	}
	return Reply{Kind: ReplyArray, Array: []Reply{
		StatusReply(v.Type.String()), RevisionReply(v.Revision),
		IntReply(int64(v.Size)), IntReply(expireAt),
	}}
}

// Description decodes the reply to [Describe]. found is false if the key is absent. For a string, Elements is its
// length in bytes. The record has neither Key nor Value. Any other reply is an error that wraps [ErrMalformed].
func (r *Reply) Description() (record Record, found bool, err error) {
	a := r.Array
	switch {
	case r.Kind == ReplyNil:
		return Record{}, false, nil
	case r.Kind != ReplyArray || len(a) != 4 || a[2].Kind != ReplyInt || a[3].Kind != ReplyInt:
		return Record{}, false, malformed("reply of kind %d describes no key", r.Kind)
	}
	for t := TypeString; int(t) < len(typeNames); t++ {
		if typeNames[t] == string(a[0].Bulk) {
			record.Type = t
		}
	}
	if record.Type == TypeNone {
		return Record{}, false, malformed("type %q", printable(a[0].Bulk))
	}
	record.Elements, record.ExpireAt = int(a[2].Int), max(a[3].Int, 0)
	record.Revision, err = a[1].revision()
	return record, err == nil, err
}
