package kata

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Condition says when a write takes effect. The zero value means always.
type Condition struct {
	Absent, Present bool
	// Revision is the one that the key must have; zero means any.
	Revision katakv.Revision
	// Value, unless empty, compares the value of a string. Only KATA SET and KATA DEL accept it.
	Value txn.Predicate
}

// Always reports whether the write is unconditional.
func (c Condition) Always() bool { return c == Condition{} }

// Holds reports whether a condition without a Value is true for a key. An absent key has revision zero, which no
// condition can name.
func (c Condition) Holds(revision katakv.Revision) bool {
	switch {
	case c.Absent:
		return revision == 0
	case c.Present:
		return revision != 0
	default:
		return c.Revision == 0 || c.Revision == revision
	}
}

// holdsFor is [Condition.Holds] for any condition. info describes the key.
func (c Condition) holdsFor(tx command.Tx, key []byte, info command.KeyInfo) bool {
	if c.Value != "" {
		return c.Value.Holds(tx, key, info)
	}
	return c.Holds(info.Revision)
}

// checkLevel rejects a condition that needs a higher feature level. Nothing else checks that in a script.
func (c Condition) checkLevel(tx command.Tx) *katakv.Error {
	if c.Value != "" && tx.FeatureLevel() < feature.ValueConditions {
		return command.FeatureLevelError("a condition on a value", feature.ValueConditions, tx.FeatureLevel())
	}
	return nil
}

// words returns the condition as arguments. They must stay as the Go client writes them: a shard compares the arguments
// of requests with the same id.
func (c Condition) words() [][]byte {
	switch {
	case c.Absent:
		return [][]byte{[]byte("IF"), []byte("ABSENT")}
	case c.Present:
		return [][]byte{[]byte("IF"), []byte("PRESENT")}
	case c.Revision != 0:
		return [][]byte{[]byte("IF"), []byte(c.Revision.String())}
	case c.Value != "":
		return [][]byte{[]byte("IF"), []byte(c.Value)}
	}
	return nil
}

// parseCondition parses the optional condition of a KATA write: IF, and then a revision, ABSENT or a [txn.Predicate].
// Anything unknown is an error, because a write that ignored its condition could overwrite what the client wants to
// keep.
func parseCondition(args [][]byte) (Condition, *katakv.Error) {
	if len(args) == 0 {
		return Condition{}, nil
	}
	if len(args) != 2 || !syntax.EqualFold(args[0], "if") {
		return Condition{}, syntax.ErrSyntax
	}
	predicate, invalid := txn.ParsePredicate(args[1])
	switch {
	case syntax.EqualFold(args[1], "absent"):
		return Condition{Absent: true}, nil
	case predicate == txn.Present:
		return Condition{Present: true}, nil
	case predicate != "" || invalid != nil:
		return Condition{Value: predicate}, invalid
	}
	revision, err := katakv.ParseRevision(syntax.Printable(args[1]))
	if err != nil {
		return Condition{}, syntax.Invalidf("the condition: %v", err)
	}
	return Condition{Revision: revision}, nil
}

// conditionAt is the position of the word IF in a KATA write, if the write has a condition.
type conditionAt int

const afterKey, afterValue, afterPath, afterPathAndValue conditionAt = 3, 4, 4, 5

// exists implements [command.Spec.IsConditional].
func (at conditionAt) exists(args [][]byte) bool {
	return len(args) > int(at)+1 && syntax.EqualFold(args[at], "if")
}

// readsValue reports whether the write has a condition on the key's value.
func (at conditionAt) readsValue(args [][]byte) bool {
	if !at.exists(args) {
		return false
	}
	predicate, _ := txn.ParsePredicate(args[at+1])
	return predicate.ReadsValue()
}

// featureLevel implements [command.Spec.OptionsFeatureLevel].
func (at conditionAt) featureLevel(args [][]byte) katakv.FeatureLevel {
	return command.LevelIf(at.readsValue(args), feature.ValueConditions)
}

// setRecordNeeds returns the ACL permissions that KATA SET needs for its key.
func setRecordNeeds(args [][]byte) command.Needs {
	if afterValue.readsValue(args) {
		return command.NeedsRead | command.NeedsWrite
	}
	return command.NeedsWrite
}

func checkGetRecord(args [][]byte) *katakv.Error {
	if len(args) > 4 || len(args) == 4 && !syntax.EqualFold(args[3], "pexpiretime") {
		return syntax.ErrSyntax
	}
	return nil
}

// setRecordOptions are the options of KATA SET, after key and value.
type setRecordOptions struct {
	condition Condition
	keepTTL   bool // keep the expiry of the old value
	expiry    datatype.Expiry
}

func (o *setRecordOptions) needsOld() bool { return o.keepTTL || !o.condition.Always() }

// parseSetRecord parses the options of KATA SET key value: an optional IF condition, then an optional expiry or
// KEEPTTL, in that order. args is the whole command.
func parseSetRecord(args [][]byte) (o setRecordOptions, err *katakv.Error) {
	rest := args[4:]
	if len(rest) > 1 && syntax.EqualFold(rest[0], "if") {
		if o.condition, err = parseCondition(rest[:2]); err != nil {
			return o, err
		}
		rest = rest[2:]
	}
	switch {
	case len(rest) == 1 && syntax.EqualFold(rest[0], "keepttl"):
		o.keepTTL = true
	case len(rest) == 2 && o.expiry.Take(rest):
	case len(rest) > 0:
		return o, syntax.ErrSyntax
	}
	return o, nil
}

// setRecordName names the command in errors.
var setRecordName = []byte("kata|set")

func checkSetRecord(args [][]byte) *katakv.Error {
	o, err := parseSetRecord(args)
	if err == nil {
		_, err = o.expiry.At(nil, setRecordName)
	}
	return err
}

// checkDeleteRecord validates the condition of KATA DEL. A deletion IF ABSENT makes no sense, so that word gets the
// error of any other invalid revision.
func checkDeleteRecord(args [][]byte) *katakv.Error {
	c, err := parseCondition(args[3:])
	if err == nil && c.Absent {
		_, err := katakv.ParseRevision(syntax.Printable(args[4]))
		return syntax.Invalidf("the condition: %v", err)
	}
	return err
}

// GetRecord returns the operation that reads a key's record with its expiry; see [DecodeRecord].
func GetRecord(key []byte) command.Operation {
	return command.New("kata|get", key, []byte("PEXPIRETIME"))
}

// Expiry says when a key expires after a write. The zero value means never.
type Expiry struct {
	// In is the TTL, by the shard's clock, rounded up to a millisecond.
	In time.Duration
	// At is when the key expires, rounded down to a millisecond.
	At time.Time
	// Keep keeps the key's current TTL.
	Keep bool
}

// Words returns the expiry as arguments of a command that sets a value, written as the Go client does.
func (e Expiry) Words() [][]byte {
	switch {
	case e.Keep:
		return [][]byte{[]byte("KEEPTTL")}
	case e.In != 0:
		return [][]byte{[]byte("PX"), strconv.AppendInt(nil, syntax.Milliseconds(e.In), 10)}
	case !e.At.IsZero():
		return [][]byte{[]byte("PXAT"), strconv.AppendInt(nil, e.At.UnixMilli(), 10)}
	}
	return nil
}

// SetRecord returns the operation that sets a value under a condition; see [DecodeChange].
func SetRecord(key, value []byte, c Condition, e Expiry) command.Operation {
	return command.New("kata|set", slices.Concat([][]byte{key, value}, c.words(), e.Words())...)
}

// DeleteRecord returns the operation that deletes a key under a condition; see [DecodeChange].
func DeleteRecord(key []byte, c Condition) command.Operation {
	return command.New("kata|del", append([][]byte{key}, c.words()...)...)
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|get", Syntax: "key [PEXPIRETIME]", Arity: -3, Flags: command.SpecReadOnly | command.SpecFast,
	Since: sinceRedis, Complexity: "O(1)", PermissionOf: "get", Exec: getRecord, Options: checkGetRecord,
	Summary: "Returns the revision of a key's record, its value and, optionally, what PEXPIRETIME returns",
})

// getRecord executes KATA GET. It returns a string's revision, which a later conditional write can name, and its value;
// nil if the key is absent. With the option PEXPIRETIME, the expiry time follows, or -1 for none, as in Redis.
func getRecord(tx command.Tx, args [][]byte) command.Reply {
	v := tx.Find(args[2])
	switch {
	case !v.Found():
		return command.Reply{}
	case v.Type != command.TypeString:
		return wrongType(v.Type)
	}
	record := []command.Reply{command.RevisionReply(v.Revision), command.BulkReply(tx.Read(args[2], 0, v.Size))}
	if len(args) > 3 {
		at := v.ExpireAt
		if at == 0 {
			at = -1
		}
		record = append(record, command.IntReply(at))
	}
	return command.Reply{Kind: command.ReplyArray, Array: record}
}

func wrongType(t command.Type) command.Reply {
	return command.ErrorReply(katakv.Errorf(katakv.CodeWrongType, "the key holds %s, which %s shows",
		t.DataType().Noun, t.DataType().ReadCommand))
}

var _ = Commands.Add(&command.Spec{
	Name:   "kata|set",
	Syntax: "key value [IF condition] [" + datatype.ExpirySyntax + " | KEEPTTL]", Arity: -4,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: sinceRedis, Complexity: "O(1)", Access: "OW update",
	PermissionOf: "set", Exec: setRecord, Options: checkSetRecord, VariableNeeds: setRecordNeeds,
	IsConditional: afterValue.exists, OptionsFeatureLevel: afterValue.featureLevel,
	Overwrites: func(args [][]byte) bool {
		o, _ := parseSetRecord(args)
		return !o.needsOld()
	},
	Summary: "Sets the value of a key, and when it expires, if the condition holds; returns whether it did, and the " +
		"revision that the record has now",
})

// setRecord executes KATA SET: it sets a string if the condition holds. The reply says whether it
// wrote, and has the key's current revision. It reads the old record only if there is a condition or KEEPTTL.
func setRecord(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseSetRecord(args)
	expireAt, err := o.expiry.At(tx, setRecordName)
	err = cmp.Or(err, o.condition.checkLevel(tx))
	if err != nil {
		return command.ErrorReply(err)
	}
	if o.needsOld() {
		v := tx.Find(args[2])
		if !o.condition.holdsFor(tx, args[2], v) {
			return Change{Revision: v.Revision}.Reply()
		}
		if o.keepTTL {
			expireAt = v.ExpireAt
		}
	}
	revision := tx.Set(args[2], args[3], expireAt)
	command.NotifySet(tx, args[2], o.expiry.Option != nil, expireAt)
	if expireAt != 0 && expireAt <= tx.Now() { // the key has expired already, and an absent key has revision 0
		revision = 0
	}
	return Change{Applied: true, Revision: revision}.Reply()
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|del", Syntax: "key [IF condition]", Arity: -3, Flags: command.SpecWrite | command.SpecFast,
	Since: sinceRedis, Complexity: "O(1)", Access: "RW access delete", PermissionOf: "del", Exec: deleteRecord,
	Options: checkDeleteRecord, IsConditional: afterKey.exists, OptionsFeatureLevel: afterKey.featureLevel,
	Summary: "Deletes a key if the condition holds; returns whether it did, and the revision that the record has now",
})

// deleteRecord executes KATA DEL: it deletes a key if the condition holds. The reply says whether it
// did, and otherwise has the key's current revision.
func deleteRecord(tx command.Tx, args [][]byte) command.Reply {
	c, _ := parseCondition(args[3:])
	if err := c.checkLevel(tx); err != nil {
		return command.ErrorReply(err)
	}
	// Unlike Find, Exists works on a corrupt record, so that such a key can still be deleted.
	if c.Always() {
		if !tx.Exists(args[2]) {
			return Change{}.Reply()
		}
	} else if v := tx.Find(args[2]); !v.Found() || !c.holdsFor(tx, args[2], v) {
		return Change{Revision: v.Revision}.Reply()
	}
	tx.Delete(args[2])
	command.NotifyDeleted(tx, args[2])
	return Change{Applied: true}.Reply()
}

// Record is a key with its value, revision and expiry.
type Record struct {
	Key      []byte
	Revision katakv.Revision
	Value    []byte
	// Type is that of a collection, for which Elements replaces Value; zero means a string.
	Type     command.Type
	Elements int
	// ExpireAt is when the key expires, in milliseconds since 1970; zero means never, or that the operation did not ask
	// for it.
	ExpireAt int64
}

// DecodeRecord decodes the reply to [GetRecord]. found is false if the key is absent. Any other reply, which a faulty
// node might send, is an error that wraps [command.ErrMalformed]. The record has no Key.
func DecodeRecord(r *command.Reply) (record Record, found bool, err error) {
	switch {
	case r.Kind == command.ReplyNil:
		return Record{}, false, nil
	case r.Kind != command.ReplyArray || len(r.Array) < 2 || len(r.Array) > 3 || r.Array[1].Kind != command.ReplyBulk:
		return Record{}, false, command.Malformed("reply of kind %d is no record", r.Kind)
	}
	record.Value = r.Array[1].Bulk
	if len(r.Array) == 3 {
		if r.Array[2].Kind != command.ReplyInt {
			return Record{}, false, command.Malformed("expiry of kind %d", r.Array[2].Kind)
		}
		record.ExpireAt = max(r.Array[2].Int, 0)
	}
	record.Revision, err = r.Array[0].Revision()
	return record, err == nil, err
}

// Change is the result of a conditional write.
type Change struct {
	// Applied says that the condition was true and, for a deletion, that the key existed.
	Applied bool
	// Revision is that of the record as the operation left it; zero when the key is absent now.
	Revision katakv.Revision
}

// Reply is the answer to a conditional write: an array of 1 or 0, and the revision.
func (c Change) Reply() command.Reply {
	return command.Reply{
		Kind:  command.ReplyArray,
		Array: []command.Reply{command.FlagReply(c.Applied), command.RevisionReply(c.Revision)},
	}
}

// DecodeChange reads the reply of a Change. Any other reply is an error that wraps [command.ErrMalformed].
func DecodeChange(r *command.Reply) (Change, error) {
	if r.Kind != command.ReplyArray || len(r.Array) != 2 || r.Array[0].Kind != command.ReplyInt {
		return Change{}, command.Malformed("reply of kind %d is no change", r.Kind)
	}
	revision, err := r.Array[1].Revision()
	return Change{Applied: r.Array[0].Int == 1, Revision: revision}, err
}
