package keyspace

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = Commands.Add(&command.Spec{
	Name: "dump", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly, Since: "2.6.0",
	Complexity: "O(N) for a value of N bytes", Tips: "nondeterministic_output", Exec: dump,
	Summary: "Returns a value for RESTORE, in the oldest format of Redis that keeps all of it",
})

// dump executes DUMP: it returns the key's value in Redis's RDB serialization, for RESTORE, or nil if the key is
// absent.
func dump(tx command.Tx, args [][]byte) command.Reply {
	v := tx.Find(args[1])
	if !v.Found() {
		return command.Reply{}
	}
	if v.Type == command.TypeString {
		return command.BulkReply(rdb.NewString(tx.Read(args[1], 0, v.Size)).Payload())
	}
	var e rdb.Encoder
	v.Type.DataType().Dump(tx.Collection(args[1], v.Type), &e)
	return command.BulkReply(e.Payload())
}

// maxRestoredElements bounds the memory and time that a payload takes. The largest value has no more elements, unless
// they are shorter than 8 bytes; a compressed payload of less than a megabyte could hold 33 million.
const maxRestoredElements = katakv.MaxValueBytes / 8

// restoreOptions are the options of RESTORE, after key, ttl and value.
type restoreOptions struct{ replace, absolute bool }

// parseRestore parses the options of RESTORE. IDLETIME and FREQ, which exclude each other, are checked as in Redis and
// then ignored: they only set Redis's eviction statistics.
func parseRestore(args [][]byte) (o restoreOptions, err *katakv.Error) {
	idle, frequency := false, false
	for i := 4; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case syntax.EqualFold(args[i], "replace"):
			o.replace = true
		case syntax.EqualFold(args[i], "absttl"):
			o.absolute = true
		case syntax.EqualFold(args[i], "idletime") && more && !frequency:
			i, idle = i+1, true
			err = syntax.CheckWithin(args[i], math.MaxInt64, "Invalid IDLETIME value, must be >= 0")
		case syntax.EqualFold(args[i], "freq") && more && !idle:
			i, frequency = i+1, true
			err = syntax.CheckWithin(args[i], 255, "Invalid FREQ value, must be >= 0 and <= 255")
		default:
			return o, syntax.ErrSyntax
		}
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

var _ = Commands.Add(
	restoreSpec("restore", "2.6.0", "", command.GroupKeyspace,
		"Sets a key to what DUMP returned here or on Redis, to expire after ttl milliseconds, "+
			"or at that time (ABSTTL); 0: never"),
	restoreSpec("restore-asking", "3.0.0", "restore", command.GroupServer,
		"Like RESTORE: the MIGRATE of a Redis Cluster sends it").With(command.Spec{Info: "asking"}),
)

// restoreSpec returns the row of RESTORE or RESTORE-ASKING.
func restoreSpec(name, since, aliasOf string, group command.Group, summary string) *command.Spec {
	return &command.Spec{
		Name: name, AliasOf: aliasOf, Arity: -4, Flags: command.SpecWrite | command.SpecDenyOOM, Group: group,
		Syntax: "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]", Since: since,
		Complexity: "O(N) for a value of N bytes", Access: "OW update", ACL: "@keyspace @write @dangerous @slow",
		Exec: restore, Options: syntax.Check(parseRestore), ValueOverhead: command.MaxValueOverhead,
		Summary: summary,
	}
}

// restoredType returns the data type that stores the values of an RDB type; nil for an unknown module.
func restoredType(of rdb.Type, module string) *command.DataType {
	for d := range command.DataTypes {
		if d.RDB == of && d.Module == module {
			return d
		}
	}
	return nil
}

// parsePayload decodes a value that has a [restoredType].
func parsePayload(payload []byte, maxBytes int) (rdb.Value, *katakv.Error) {
	if of, module := rdb.TypeOf(payload); of == rdb.ModuleType && restoredType(of, module) != nil {
		return rdb.ParseModule(payload, maxBytes, maxRestoredElements)
	}
	return rdb.ParseUpTo(payload, maxBytes, maxRestoredElements)
}

// restore executes RESTORE: it stores the value of a DUMP payload under a key, with an optional TTL. Errors come in
// Redis's order: an existing key without REPLACE, then the TTL, then the payload. A value that has expired already, by
// its TTL or by those of all its hash fields, is not stored, but still deletes the key that it replaces.
func restore(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseRestore(args)
	exists := tx.Exists(args[1])
	if exists && !o.replace {
		return command.ErrorReply(katakv.Errorf(katakv.CodeKeyExists, "Target key name already exists."))
	}
	if err := syntax.CheckWithin(args[2], math.MaxInt64, "Invalid TTL value, must be >= 0"); err != nil {
		return command.ErrorReply(err)
	}
	value, err := parsePayload(args[3], tx.MaxValueBytes())
	if err == nil {
		if valid := restoredType(value.Type, value.Module).Valid; valid != nil && !valid(&value) {
			err = syntax.Invalidf("Bad data format")
		}
	}
	if err != nil {
		return command.ErrorReply(err)
	}
	expireAt, _ := syntax.ParseInt(args[2])
	if expireAt != 0 && !o.absolute {
		if expireAt > math.MaxInt64-tx.Present() {
			return command.ErrorReply(syntax.ErrExpireTime(args[0]))
		}
		expireAt += tx.Present()
	}
	expired := expireAt != 0 && expireAt <= tx.Now() || value.Expire(tx.Now())
	// The key is replaced, not modified, so it counts as new. The store emits that event only for a key that was
	// absent.
	if exists && !expired {
		tx.Event(keyevent.New, "new", args[1])
	}
	switch {
	case !expired:
		putRestored(tx, args[1], &value, exists, expireAt)
		tx.Event(keyevent.Generic, "restore", args[1])
	case exists:
		tx.Delete(args[1])
		command.NotifyDeleted(tx, args[1])
	}
	return command.OKReply()
}

// putRestored stores a decoded DUMP payload under a key, with an expiry time; 0 means never. Setting a string replaces
// any value, but a collection must be restored into an empty store, so an existing key is deleted first.
func putRestored(tx command.Tx, key []byte, value *rdb.Value, exists bool, expireAt int64) {
	t := restoredType(value.Type, value.Module).ID
	if t == command.TypeString {
		tx.Set(key, value.Text, expireAt)
		return
	}
	if exists {
		tx.Delete(key)
	}
	t.DataType().Restore(tx.Collection(key, t), value)
	if expireAt != 0 {
		tx.Expire(key, expireAt)
	}
}

// DumpString returns what DUMP returns for a string.
func DumpString(value []byte) []byte { return rdb.NewString(value).Payload() }
