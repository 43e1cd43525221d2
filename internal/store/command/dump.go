package command

import (
	"bytes"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/rdb"
)

// MaxValueOverhead is the highest [Spec.ValueOverhead]: the size of a DUMP payload without the string in it.
const MaxValueOverhead = rdb.MaxOverhead

var _ = register(&Spec{
	Name: "dump", Syntax: "key", Arity: 2, Flags: SpecReadOnly, Group: GroupKeyspace, Since: "2.6.0",
	Complexity: "O(N) for a value of N bytes", Exec: dump,
	Summary: "Returns a value for RESTORE, in the oldest format of Redis that keeps all of it",
})

func dump(tx Tx, args [][]byte) Reply {
	v := tx.Find(args[1])
	if !v.Found() {
		return Reply{}
	}
	if v.Type == TypeString {
		return BulkReply(rdb.NewString(tx.Read(args[1], 0, v.Size)).Payload())
	}
	return BulkReply(collectionDumps[v.Type].dump(tx.Collection(args[1], v.Type)).Payload())
}

// maxRestoredElements bounds the memory and time that a payload takes. The largest value has no more elements, unless
// they are shorter than 8 bytes; a compressed payload of less than a megabyte could hold 33 million.
const maxRestoredElements = katakv.MaxValueBytes / 8

// restoreOptions are the options of RESTORE, after key, ttl and value.
type restoreOptions struct{ replace, absolute bool }

// parseRestore checks IDLETIME and FREQ, too, but ignores them: they tell Redis which keys to evict first.
func parseRestore(args [][]byte) (o restoreOptions, err *katakv.Error) {
	idle, frequency := false, false
	for i := 4; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case equalFold(args[i], "replace"):
			o.replace = true
		case equalFold(args[i], "absttl"):
			o.absolute = true
		case equalFold(args[i], "idletime") && more && !frequency:
			i, idle = i+1, true
			err = checkWithin(args[i], math.MaxInt64, "Invalid IDLETIME value, must be >= 0")
		case equalFold(args[i], "freq") && more && !idle:
			i, frequency = i+1, true
			err = checkWithin(args[i], 255, "Invalid FREQ value, must be >= 0 and <= 255")
		default:
			return o, errSyntax
		}
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

// checkWithin returns an error unless arg is an integer from zero to limit.
func checkWithin(arg []byte, limit int64, refusal string) *katakv.Error {
	switch n, ok := ParseInt(arg); {
	case !ok:
		return errNotInteger
	case n < 0 || n > limit:
		return katakv.Errorf(katakv.CodeInvalid, "%s", refusal)
	}
	return nil
}

func checkRestore(args [][]byte) *katakv.Error {
	_, err := parseRestore(args)
	return err
}

var _ = register(
	restoreSpec("restore", "2.6.0", "", GroupKeyspace,
		"Sets a key to what DUMP returned here or on Redis, to expire after ttl milliseconds, "+
			"or at that time (ABSTTL); 0: never"),
	restoreSpec("restore-asking", "3.0.0", "restore", GroupServer,
		"Like RESTORE: the MIGRATE of a Redis Cluster sends it"),
)

// restoreSpec returns the row of RESTORE or RESTORE-ASKING. The feature level that a call needs depends on the type in
// its payload.
func restoreSpec(name, since, aliasOf string, group Group, summary string) *Spec {
	return &Spec{
		Name: name, aliasOf: aliasOf, Arity: -4, Flags: SpecWrite | SpecDenyOOM, Group: group,
		Syntax: "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]",
		Since:  since, Complexity: "O(N) for a value of N bytes", Exec: restore, Options: checkRestore,
		ValueOverhead: MaxValueOverhead, Summary: summary,
		optionsFeatureLevel: func(args [][]byte) katakv.FeatureLevel {
			switch payload := args[3]; {
			case bytes.HasPrefix(payload, []byte{rdb.StringForm}):
				return 0
			case rdb.HoldsStream(payload):
				return groupLevels[GroupStream]
			}
			return groupLevels[GroupHash] // that of all other collections
		},
	}
}

// restore checks its arguments in Redis's order: first whether the key exists.
func restore(tx Tx, args [][]byte) Reply {
	o, _ := parseRestore(args)
	exists := tx.Exists(args[1])
	if exists && !o.replace {
		return ErrorReply(katakv.Errorf(katakv.CodeKeyExists, "Target key name already exists."))
	}
	if err := checkWithin(args[2], math.MaxInt64, "Invalid TTL value, must be >= 0"); err != nil {
		return ErrorReply(err)
	}
	value, err := rdb.ParseUpTo(args[3], tx.MaxValueBytes(), maxRestoredElements)
	t := restoredTypes[value.Type]
	if err == nil && t != TypeString {
		err = checkElements(&value)
	}
	if err != nil {
		return ErrorReply(err)
	}
	// An older leader may have to apply the transaction part that this one accepts.
	if level := tx.FeatureLevel(); level < feature.Level12 && rdb.HoldsTemplateHash(args[3]) {
		return ErrorReply(FeatureLevelError("a template hash", feature.Level12, level))
	}
	expireAt, _ := ParseInt(args[2])
	if expireAt != 0 && !o.absolute {
		if expireAt > math.MaxInt64-tx.Now() {
			return ErrorReply(errExpireTime(args[0]))
		}
		expireAt += tx.Now()
	}
	expired := expireAt != 0 && expireAt <= tx.Now() || value.Expire(tx.Now())
	if exists && !expired { // it is replaced by another one, not changed
		tx.Event(keyevent.New, "new", args[1])
	}
	switch {
	case !expired:
		putRestored(tx, args[1], &value, exists, expireAt)
		tx.Event(keyevent.Generic, "restore", args[1])
	case exists:
		tx.Delete(args[1])
		notifyDeleted(tx, args[1])
	}
	return OKReply()
}

// putRestored gives a key the value of a payload.
func putRestored(tx Tx, key []byte, value *rdb.Value, exists bool, expireAt int64) {
	t := restoredTypes[value.Type]
	if t == TypeString {
		tx.Set(key, value.Text, expireAt)
		return
	}
	if exists {
		tx.Delete(key)
	}
	collectionDumps[t].restore(tx.Collection(key, t), value)
	if expireAt != 0 {
		tx.Expire(key, expireAt)
	}
}
