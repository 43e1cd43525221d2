package kata

import (
	"cmp"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/datatype/json"
	"github.com/katakv/katakv/internal/store/syntax"
)

// These commands add revisions, conditions and TTLs to the JSON commands of the same name, as KATA SET does to SET.

// RootPath selects a whole document. Unlike with "$", JSON.GET does not wrap the result in an array.
const RootPath = "."

// GetDocument returns the operation that reads a path of a document; see [DecodeRecord].
func GetDocument(key []byte, path string) command.Operation {
	return command.New("kata|json.get", key, []byte(path))
}

// GetText returns the operation that reads a whole string or document, or false for another type.
func GetText(t command.Type, key []byte) (command.Operation, bool) {
	if t == json.ID {
		return GetDocument(key, RootPath), true
	}
	return GetRecord(key), t == command.TypeString
}

// SetDocument returns the operation that sets a path under a condition; see [DecodeChange].
func SetDocument(key []byte, path string, value []byte, c Condition, e Expiry) command.Operation {
	return documentWrite("kata|json.set", c, e, key, []byte(path), value)
}

// MergeDocument is like [SetDocument] for a merge patch.
func MergeDocument(key []byte, path string, patch []byte, c Condition, e Expiry) command.Operation {
	return documentWrite("kata|json.merge", c, e, key, []byte(path), patch)
}

// DeleteDocument returns the operation that deletes a path under a condition; see [DecodeChange].
func DeleteDocument(key []byte, path string, c Condition) command.Operation {
	return command.New("kata|json.del", append([][]byte{key, []byte(path)}, c.words()...)...)
}

// documentWrite returns a KATA JSON.SET or KATA JSON.MERGE with a condition and an expiry. These commands keep the TTL
// by default, so the zero Expiry, which means never, must be sent as PERSIST.
func documentWrite(name string, c Condition, e Expiry, args ...[]byte) command.Operation {
	expiry := e.Words()
	if expiry == nil {
		expiry = [][]byte{[]byte("PERSIST")}
	}
	return command.New(name, slices.Concat(args, c.words(), expiry)...)
}

// callDocument executes the plain JSON command in args, on behalf of its KATA variant. v describes the key. It checks
// the type itself, so that the error names the command that reads the key's actual type.
func callDocument(tx command.Tx, v command.KeyInfo, args [][]byte) command.Reply {
	if v.Found() && v.Type != json.ID {
		return wrongType(v.Type)
	}
	op, err := command.Parse(args)
	if err != nil {
		return command.ErrorReply(err)
	}
	return op.Spec.Exec(tx, args)
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|json.get", Syntax: "key path", Arity: 4, Flags: command.SpecReadOnly, Since: sinceRedis,
	Complexity: "that of JSON.GET", PermissionOf: "json.get", Exec: getDocument,
	Summary: "Returns the revision of a document, and what JSON.GET and PEXPIRETIME return",
})

// getDocument executes KATA JSON.GET. It returns the key's revision, the result of JSON.GET, and the expiry time, or -1
// for none. A nil or error reply of JSON.GET is passed on. args[1], the subcommand, is also the name of the JSON
// command.
func getDocument(tx command.Tx, args [][]byte) command.Reply {
	v := tx.Find(args[2])
	text := callDocument(tx, v, [][]byte{args[1], args[2], []byte(syntax.DocumentPath(string(args[3])))})
	if text.Kind != command.ReplyBulk {
		return text
	}
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.RevisionReply(v.Revision), text, command.IntReply(cmp.Or(v.ExpireAt, -1)),
	}}
}

var _ = Commands.Add(writeDocumentSpec("json.set"), writeDocumentSpec("json.merge"))

// writeDocumentSpec returns the row of KATA JSON.SET or KATA JSON.MERGE. name is the JSON command that it wraps.
func writeDocumentSpec(name string) *command.Spec {
	return &command.Spec{
		Name: "kata|" + name, PermissionOf: name, Arity: -5, Flags: command.SpecWrite | command.SpecDenyOOM,
		Syntax: "key path value [IF revision | IF ABSENT | IF PRESENT] [" + datatype.ExpirySyntax +
			" | KEEPTTL | PERSIST]",
		Since: sinceRedis, Complexity: "that of " + strings.ToUpper(name),
		Exec: writeDocument, Options: syntax.Check(parseWriteDocument), IsConditional: afterPathAndValue.exists,
		Summary: "Runs " + strings.ToUpper(name) + " if the condition holds, and optionally changes the TTL; returns " +
			"whether it wrote, and the document's revision",
	}
}

var errDocumentValue = syntax.Invalidf("a condition cannot compare the value of a document: name its revision")

// parseWriteDocument parses the condition and expiry of KATA JSON.SET and KATA JSON.MERGE. They are the options of KATA
// SET, except that KEEPTTL is the default, and a final PERSIST removes the TTL.
func parseWriteDocument(args [][]byte) (setRecordOptions, *katakv.Error) {
	persist := len(args) > 5 && syntax.EqualFold(args[len(args)-1], "persist")
	if persist {
		args = args[:len(args)-1]
	}
	o, err := parseSetRecord(args[1:]) // the path shifts the options by one
	if err == nil && persist && (o.keepTTL || o.expiry.Option != nil) {
		err = syntax.ErrSyntax
	}
	if afterPathAndValue.readsValue(args) {
		err = errDocumentValue
	}
	o.keepTTL = !persist && o.expiry.Option == nil
	return o, err
}

// writeDocument executes KATA JSON.SET and KATA JSON.MERGE: if the condition on the key's revision holds, it runs the
// JSON command of the same name, and then changes the TTL as requested. The reply says whether it wrote, and has the
// key's current revision.
func writeDocument(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseWriteDocument(args)
	expireAt, err := o.expiry.At(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	key := args[2]
	v := tx.Find(key)
	if !o.condition.Holds(v.Revision) {
		return Change{Revision: v.Revision}.Reply()
	}
	switch reply := callDocument(tx, v, args[1:5]); {
	case reply.Kind == command.ReplyError:
		return reply
	case reply.Kind == command.ReplyNil: // the path matches nothing
		return Change{Revision: v.Revision}.Reply()
	case o.keepTTL || expireAt == v.ExpireAt || !tx.Exists(key):
	case expireAt == 0:
		tx.Expire(key, 0)
		tx.Event(keyevent.Generic, "persist", key)
	case expireAt <= tx.Now():
		tx.Delete(key)
		command.NotifyDeleted(tx, key)
	default:
		tx.Expire(key, expireAt)
		tx.Event(keyevent.Generic, "expire", key)
	}
	return Change{Applied: true, Revision: tx.Find(key).Revision}.Reply()
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|json.del", Syntax: "key path [IF revision | IF PRESENT]", Arity: -4, Flags: command.SpecWrite,
	Since: sinceRedis, Complexity: "that of JSON.DEL", PermissionOf: "json.del",
	Exec: deleteDocument, Options: checkDeleteDocument, IsConditional: afterPath.exists,
	Summary: "Runs JSON.DEL if the condition holds; returns whether it deleted anything, and the document's revision",
})

func checkDeleteDocument(args [][]byte) *katakv.Error {
	if afterPath.readsValue(args) {
		return errDocumentValue
	}
	return checkDeleteRecord(args[1:])
}

// deleteDocument executes KATA JSON.DEL: it runs JSON.DEL if the condition on the key's revision holds. The reply says
// whether anything was deleted, and has the key's current revision, which is zero if the whole document is gone.
func deleteDocument(tx command.Tx, args [][]byte) command.Reply {
	c, _ := parseCondition(args[4:])
	v := tx.Find(args[2])
	if !c.Holds(v.Revision) {
		return Change{Revision: v.Revision}.Reply()
	}
	deleted := callDocument(tx, v, args[1:4])
	if deleted.Kind == command.ReplyError {
		return deleted
	}
	return Change{Applied: deleted.Int > 0, Revision: tx.Find(args[2]).Revision}.Reply()
}
