package hash

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
)

var _ = commands.Add(&command.Spec{
	Name: "hgetdel", Syntax: "key FIELDS numfields field [field ...]", Arity: -5,
	Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues, Since: "8.0.0",
	Complexity: "O(N) for N fields", Access: "RW access delete",
	Exec:    hashGetDelete,
	Summary: "Returns the values of fields of a hash, and deletes them",
})

// hashGetDelete implements HGETDEL: it returns the values of hash fields, and deletes them. A field that is named twice
// yields nil the second time, as if the fields were read and deleted one by one.
func hashGetDelete(tx command.Tx, args [][]byte) command.Reply {
	h, fields, err := openFields(tx, args)
	if err != nil {
		return command.ErrorReply(err)
	}
	reply, deleted := hashValues(h, fields), false
	for i, field := range fields {
		if h.Delete(field) {
			deleted = true
		} else {
			reply.Array[i] = command.Reply{} // absent, or deleted earlier in this loop
		}
	}
	h.Save()
	if deleted {
		command.NotifyRemoved(tx, keyevent.Hash, "hdel", args[1], h.Len())
	}
	return reply
}

var _ = commands.Add(&command.Spec{
	Name: "hgetex", Syntax: "key [" + datatype.ExpirySyntax + " | PERSIST] FIELDS numfields field [field ...]",
	Arity: -5, Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues, Since: "8.0.0",
	Complexity: "O(N) for N fields", Exec: openHash.Then(hashGetExpire),
	Summary: "Returns the values of fields of a hash, and changes when they expire",
})

// hashGetExpire implements HGETEX: it returns the values of hash fields, and optionally sets or removes their TTL. A
// time that has already passed deletes the fields. It checks its options after the type of the key, as Redis does.
func hashGetExpire(tx command.Tx, args [][]byte, h *collection.Map) command.Reply {
	o, err := parseFieldOptions(tx, args, false)
	if err != nil {
		return command.ErrorReply(err)
	}
	fields, persist, at := o.fields, o.persist, o.at
	reply := hashValues(h, fields)
	if !persist && !o.expires {
		return reply
	}
	changed := false
	for i, field := range fields {
		switch before, found := h.ExpireAt(field); {
		case !found:
			reply.Array[i] = command.Reply{} // absent, or named twice and deleted earlier in this loop
			continue
		case persist && before == 0:
			continue
		case !persist && at <= tx.Now():
			h.Delete(field)
		default:
			h.Expire(field, at)
		}
		changed = true
	}
	h.Save()
	switch {
	case changed && persist:
		tx.Event(keyevent.Hash, "hpersist", args[1])
	case changed:
		notifyFieldsExpire(tx, args[1], at, h)
	}
	return reply
}

func checkHashSetExpire(args [][]byte) *katakv.Error {
	_, err := parseFieldOptions(nil, args, true)
	return err
}

var _ = commands.Add(&command.Spec{
	Name: "hsetex", Arity: -6, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "8.0.0",
	Complexity: "O(N) for N fields", Access: "RW update", Exec: hashSetExpire,
	Options: checkHashSetExpire,
	Syntax: "key [NX | XX] [FNX | FXX] [" + datatype.ExpirySyntax +
		" | KEEPTTL] FIELDS numfields field value [field value ...]",
	Summary: "Sets fields of a hash and when they expire, optionally only if none exists (FNX) or all do (FXX). NX " +
		"and XX apply to the key",
})

// hashSetExpire implements HSETEX: it sets hash fields together with their TTL, and returns 1. It sets nothing and
// returns 0 if a condition on the key (NX, XX) or on all the fields (FNX, FXX) fails. A time that has already passed
// deletes the fields instead, with the keyspace events that Redis emits for setting and then deleting them.
func hashSetExpire(tx command.Tx, args [][]byte) command.Reply {
	o, err := parseFieldOptions(tx, args, true)
	if err != nil {
		return command.ErrorReply(err)
	}
	h, err := openHash(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	if o.keyAbsent && h.Len() > 0 || o.keyPresent && h.Len() == 0 {
		return command.IntReply(0)
	}
	if o.absent || o.present {
		for i := 0; i < len(o.fields); i += 2 {
			if h.Has(o.fields[i]) != o.present {
				return command.IntReply(0)
			}
		}
	}
	if o.expires && o.at <= tx.Now() && h.Len() == 0 { // Redis creates the key, and then deletes it
		tx.Event(keyevent.New, "new", args[1])
	}
	for i := 0; i < len(o.fields); i += 2 {
		field, value := o.fields[i], o.fields[i+1]
		switch {
		case o.keepTTL:
			h.Replace(field, value)
		case o.expires && o.at <= tx.Now():
			h.Delete(field)
		default:
			h.SetWithExpiry(field, value, o.at)
		}
	}
	h.Save()
	tx.Event(keyevent.Hash, "hset", args[1])
	if o.expires {
		notifyFieldsExpire(tx, args[1], o.at, h)
	}
	return command.IntReply(1)
}
