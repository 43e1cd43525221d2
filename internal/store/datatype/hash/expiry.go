package hash

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxFieldExpiry is the latest expiry of a field, in milliseconds since 1970: Redis's limit, in the year 4199.
const maxFieldExpiry = rdb.MaxFieldExpiry

var (
	errNoFields    = syntax.Invalidf("Mandatory argument FIELDS is missing or not at the right position")
	errFieldsMatch = syntax.Invalidf("The `numfields` parameter must match the number of arguments")
	errFieldsCount = syntax.Invalidf("Number of fields must be a positive integer")
	errFieldsZero  = syntax.Invalidf("Parameter `numFields` should be greater than 0")
	errExpirySign  = syntax.Invalidf("invalid expire time, must be >= 0")
)

// parseFieldList parses FIELDS numfields field [field ...], which ends commands such as HTTL and HPERSIST, and returns
// the fields. numfields must match the number of remaining arguments.
func parseFieldList(args [][]byte) ([][]byte, *katakv.Error) {
	if len(args) < 2 || !syntax.EqualFold(args[0], "fields") {
		return nil, errNoFields
	}
	switch n, ok := syntax.ParseInt(args[1]); {
	case !ok || n < 1:
		return nil, errFieldsCount
	case n != int64(len(args)-2):
		return nil, errFieldsMatch
	}
	return args[2:], nil
}

// eachField returns an array with the result of number for each field.
func eachField(fields [][]byte, number func(field []byte) int64) command.Reply {
	array := make([]command.Reply, len(fields))
	for i, field := range fields {
		array[i] = command.IntReply(number(field))
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

// The status codes that commands on field TTLs return for each field, as in Redis.
const (
	fieldAbsent          = -2
	fieldNoTTL           = -1
	fieldConditionFailed = 0
	fieldDone            = 1
	fieldDeleted         = 2
)

// fieldExpiry parses the time argument of a command such as HEXPIRE, and returns when the hash fields expire, in
// milliseconds since 1970. count is in units of unit milliseconds, from now unless absolute is set. Errors name the
// command. With a nil tx it only validates the number.
func fieldExpiry(tx command.Tx, command, count []byte, unit int64, absolute bool) (int64, *katakv.Error) {
	at, ok := syntax.ParseInt(count)
	switch {
	case !ok:
		return 0, syntax.ErrNotInteger
	case at < 0:
		return 0, errExpirySign
	// Checked before the multiplication, which could overflow.
	case at > maxFieldExpiry/unit:
		return 0, syntax.ErrExpireTime(command)
	}
	if at *= unit; !absolute && tx != nil {
		at += tx.Present()
	}
	if at > maxFieldExpiry {
		return 0, syntax.ErrExpireTime(command)
	}
	return at, nil
}

// notifyFieldsExpire emits the keyspace event for hash fields that were given the expiry time at: "hexpire", or "hdel"
// if that time has passed and the fields were deleted.
func notifyFieldsExpire(tx command.Tx, key []byte, at int64, h *collection.Map) {
	if at <= tx.Now() {
		command.NotifyRemoved(tx, keyevent.Hash, "hdel", key, h.Len())
		return
	}
	tx.Event(keyevent.Hash, "hexpire", key)
}

var _ = commands.Add(
	hashExpireSpec("hexpire", "seconds", "after a number of seconds", 1000, false),
	hashExpireSpec("hpexpire", "milliseconds", "after a number of milliseconds", 1, false),
	hashExpireSpec("hexpireat", "unix-time-seconds", "at a time in seconds since 1970", 1000, true),
	hashExpireSpec("hpexpireat", "unix-time-milliseconds", "at a time in milliseconds since 1970", 1, true),
)

// hashExpireSpec returns the row of HEXPIRE or one of its variants. unit is the unit of the time argument in
// milliseconds, and absolute says that it counts from 1970 rather than from now.
func hashExpireSpec(name, argument, when string, unit int64, absolute bool) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key " + argument + " [NX | XX | GT | LT] FIELDS numfields field [field ...]", Arity: -6,
		Flags: command.SpecWrite | command.SpecFast, Since: "7.4.0", Complexity: "O(N) for N fields",
		Access: "RW update",
		Exec:   func(tx command.Tx, args [][]byte) command.Reply { return hashExpire(tx, args, unit, absolute) },
		Summary: "Makes hash fields expire " + when + ". Returns for each field 1 (set), 2 (deleted), 0 " +
			"(condition not met) or -2 (absent)",
	}
}

// hashExpire implements HEXPIRE, HPEXPIRE, HEXPIREAT and HPEXPIREAT: it sets the expiry of hash fields, and returns a
// status code for each. A time that has already passed deletes the field at once. unit is the unit of the time argument
// in milliseconds, and absolute says that it counts from 1970 rather than from now.
func hashExpire(tx command.Tx, args [][]byte, unit int64, absolute bool) command.Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	at, err := fieldExpiry(tx, args[0], args[2], unit, absolute)
	if err != nil {
		return command.ErrorReply(err)
	}
	condition, fields, err := parseExpireFields(args[3:])
	if err != nil {
		return command.ErrorReply(err)
	}
	changed := false
	reply := eachField(fields, func(field []byte) int64 {
		before, found := h.ExpireAt(field)
		switch {
		case !found:
			return fieldAbsent
		case !mayExpire(condition, before, at):
			return fieldConditionFailed
		}
		changed = true
		if at <= tx.Now() {
			h.Delete(field)
			return fieldDeleted
		}
		h.Expire(field, at)
		return fieldDone
	})
	h.Save()
	if changed {
		notifyFieldsExpire(tx, args[1], at, h)
	}
	return reply
}

// mayExpire reports whether the condition of HEXPIRE (NX, XX, GT, LT or none) allows a field to change its expiry from
// before to at. before is zero if the field has no TTL, which GT and LT treat as an infinite one.
func mayExpire(condition string, before, at int64) bool {
	switch condition {
	case "nx":
		return before == 0
	case "xx":
		return before != 0
	case "gt":
		return before != 0 && at > before
	case "lt":
		return before == 0 || at < before
	}
	return true
}

// openFields opens the hash of a command and parses the list of fields after the key.
func openFields(tx command.Tx, args [][]byte) (*collection.Map, [][]byte, *katakv.Error) {
	h, err := openHash(tx, args[1])
	if err != nil {
		return nil, nil, err
	}
	fields, err := parseFieldList(args[2:])
	return h, fields, err
}

var _ = commands.Add(&command.Spec{
	Name: "hpersist", Syntax: "key FIELDS numfields field [field ...]", Arity: -5,
	Flags: command.SpecWrite | command.SpecFast, Since: "7.4.0", Complexity: "O(N) for N fields", Access: "RW update",
	Exec:    hashPersist,
	Summary: "Keeps fields of a hash from expiring: for each 1, -1 if it does not expire, -2 if it is absent",
})

// hashPersist implements HPERSIST: it removes the TTL of hash fields, and returns a status code for each.
func hashPersist(tx command.Tx, args [][]byte) command.Reply {
	h, fields, err := openFields(tx, args)
	if err != nil {
		return command.ErrorReply(err)
	}
	persisted := false
	reply := eachField(fields, func(field []byte) int64 {
		switch at, found := h.ExpireAt(field); {
		case !found:
			return fieldAbsent
		case at == 0:
			return fieldNoTTL
		}
		h.Expire(field, 0)
		persisted = true
		return fieldDone
	})
	h.Save()
	if persisted {
		tx.Event(keyevent.Hash, "hpersist", args[1])
	}
	return reply
}

var _ = commands.Add(
	hashTTLSpec("httl", "how many seconds fields of a hash have to live", 1000, false).
		With(command.Spec{Tips: "nondeterministic_output"}),
	hashTTLSpec("hpttl", "how many milliseconds fields of a hash have to live", 1, false).
		With(command.Spec{Tips: "nondeterministic_output"}),
	hashTTLSpec("hexpiretime", "when fields of a hash expire, in seconds since 1970", 1000, true),
	hashTTLSpec("hpexpiretime", "when fields of a hash expire, in milliseconds since 1970", 1, true),
)

// hashTTLSpec returns the row of HTTL or one of its variants. unit is the unit of the reply in milliseconds, and
// absolute says that it counts from 1970 rather than from now.
func hashTTLSpec(name, what string, unit int64, absolute bool) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key FIELDS numfields field [field ...]", Arity: -5,
		Flags: command.SpecReadOnly | command.SpecFast, Since: "7.4.0", Complexity: "O(N) for N fields",
		Exec:    func(tx command.Tx, args [][]byte) command.Reply { return hashTTL(tx, args, unit, absolute) },
		Summary: "Returns " + what + "; -1: never, -2: there is no such field",
	}
}

// hashTTL implements HTTL, HPTTL, HEXPIRETIME and HPEXPIRETIME. For each field it returns the remaining time or, if
// absolute is set, the expiry time, rounded up to units of unit milliseconds. An absent field yields -2, and a field
// without a TTL -1.
func hashTTL(tx command.Tx, args [][]byte, unit int64, absolute bool) command.Reply {
	h, fields, err := openFields(tx, args)
	if err != nil {
		return command.ErrorReply(err)
	}
	return eachField(fields, func(field []byte) int64 {
		at, found := h.ExpireAt(field)
		switch {
		case !found:
			return fieldAbsent
		case at == 0:
			return fieldNoTTL
		case !absolute:
			at = max(at-tx.Present(), 0)
		}
		return (at + unit - 1) / unit
	})
}
