package str

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

// setOptions are the options of SET, after key and value.
type setOptions struct {
	comparison comparison
	returnOld  bool // GET: return the old value
	keepTTL    bool // KEEPTTL: keep the expiry of the old value
	expiry     datatype.Expiry
}

func (o *setOptions) needsOld() bool {
	return o.returnOld || o.keepTTL || o.comparison.by != compareNone
}

func parseSet(args [][]byte) (o setOptions, err *katakv.Error) {
	return parseSetOptions(args[3:])
}

// parseSetOptions parses the options of SET and MSETEX. It accepts one kind of condition (NX, XX or a comparison such
// as IFEQ), GET, and either an expiry or KEEPTTL. Conflicting options are a syntax error.
func parseSetOptions(args [][]byte) (o setOptions, err *katakv.Error) {
	for i := 0; i < len(args); i++ {
		switch rest := args[i:]; {
		case o.comparison.takeExistence(rest[0]):
		case o.comparison.take(rest):
			i++
		case syntax.EqualFold(rest[0], "get"):
			o.returnOld = true
		case syntax.EqualFold(rest[0], "keepttl") && o.expiry.Option == nil:
			o.keepTTL = true
		case !o.keepTTL && o.expiry.Take(rest):
			i++
		default:
			return o, syntax.ErrSyntax
		}
	}
	return o, nil
}

func checkSet(args [][]byte) *katakv.Error {
	o, err := parseSet(args)
	if err == nil {
		_, err = o.expiry.At(nil, args[0])
	}
	return err
}

var _ = commands.Add(&command.Spec{
	Name:   "set",
	Syntax: "key value [NX | XX | " + comparisonSyntax + "] [GET] [" + datatype.ExpirySyntax + " | KEEPTTL]", Arity: -3,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecReturnsValues | command.SpecChangesExpiry,
	Since: "1.0.0", Complexity: "O(1); O(N) to compare a value of N bytes", Access: "RW access update variable_flags",
	Evidence: command.EvidenceOK, Exec: set, Options: checkSet, VariableNeeds: setNeeds, VariableAccess: setAccess,
	Overwrites: func(args [][]byte) bool {
		o, _ := parseSet(args)
		return !o.needsOld()
	},
	Summary: "Sets the value of a key and its expiry, optionally only if it is absent (NX), exists (XX) or passes a " +
		"comparison",
})

// set implements SET with all its options. It reads the old value only if an option needs it. The reply is OK, or nil
// if a condition fails; with GET it is the old value in both cases. An expiry time that has already passed deletes the
// key instead.
func set(tx command.Tx, args [][]byte) command.Reply {
	key, value := args[1], args[2]
	if len(args) == 3 {
		tx.Set(key, value, 0)
		command.NotifySet(tx, key, false, 0)
		return command.OKReply()
	}
	o, _ := parseSet(args)
	expireAt, err := o.expiry.At(tx, args[0])
	if err != nil {
		return command.ErrorReply(err)
	}
	ifSet, ifNotSet := command.OKReply(), command.Reply{}
	if o.needsOld() {
		v := tx.Find(key)
		if o.returnOld {
			ifSet = stringReply(tx, key)
			ifNotSet = ifSet
			if ifSet.Kind == command.ReplyError {
				return ifSet
			}
		}
		holds, err := o.comparison.holds(tx, key, v, ifNotSet.Bulk)
		if err != nil {
			return command.ErrorReply(err)
		}
		if !holds {
			return ifNotSet
		}
		if o.keepTTL {
			expireAt = v.ExpireAt
		}
	}
	if o.expiry.Option != nil && expireAt <= tx.Now() {
		keyspace.Del(tx, args[:2])
		return ifSet
	}
	tx.Set(key, value, expireAt)
	command.NotifySet(tx, key, o.expiry.Option != nil, expireAt)
	return ifSet
}

var _ = commands.Add(&command.Spec{
	Name: "setnx", Syntax: "key value", Arity: 3, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast,
	Since: "1.0.0", Complexity: "O(1)", Access: "OW insert", Evidence: command.EvidencePositive, Exec: setNX,
	Summary: "Sets the value of a key only when it is absent",
})

// setNX implements SETNX: it sets a key only if it is absent, and returns 1 if it did.
func setNX(tx command.Tx, args [][]byte) command.Reply {
	if tx.Exists(args[1]) {
		return command.IntReply(0)
	}
	tx.Set(args[1], args[2], 0)
	command.NotifySet(tx, args[1], false, 0)
	return command.IntReply(1)
}

func checkSetWithExpiry(option *datatype.ExpiryOption) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error {
		e := datatype.Expiry{Option: option, Count: args[2]}
		_, err := e.At(nil, args[0])
		return err
	}
}

var _ = commands.Add(&command.Spec{
	Name: "setex", Syntax: "key seconds value", Arity: 4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecChangesExpiry, Since: "2.0.0", Complexity: "O(1)",
	Overwrites: always, Access: "OW update", Evidence: command.EvidenceSuccess, Exec: setWithExpiry(&datatype.ExpireIn),
	Options: checkSetWithExpiry(&datatype.ExpireIn),
	Summary: "Sets the value of a key, which expires after some seconds",
})

var _ = commands.Add(&command.Spec{
	Name: "psetex", Syntax: "key milliseconds value", Arity: 4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecChangesExpiry, Since: "2.6.0", Complexity: "O(1)",
	Overwrites: always, Access: "OW update", Evidence: command.EvidenceSuccess,
	Exec: setWithExpiry(&datatype.ExpireInMs), Options: checkSetWithExpiry(&datatype.ExpireInMs),
	Summary: "Sets the value of a key, which expires after some milliseconds",
})

// setWithExpiry returns the function of SETEX or PSETEX.
func setWithExpiry(option *datatype.ExpiryOption) command.Func {
	return func(tx command.Tx, args [][]byte) command.Reply {
		e := datatype.Expiry{Option: option, Count: args[2]}
		expireAt, err := e.At(tx, args[0])
		if err != nil {
			return command.ErrorReply(err)
		}
		tx.Set(args[1], args[3], expireAt)
		command.NotifySet(tx, args[1], true, expireAt)
		return command.OKReply()
	}
}

// parseGetEx parses the options of GETEX: an expiry, or PERSIST, which removes it.
func parseGetEx(args [][]byte) (e datatype.Expiry, persist bool, err *katakv.Error) {
	for i := 2; i < len(args); i++ {
		switch rest := args[i:]; {
		case syntax.EqualFold(rest[0], "persist") && e.Option == nil:
			persist = true
		case !persist && e.Take(rest):
			i++
		default:
			return e, persist, syntax.ErrSyntax
		}
	}
	return e, persist, nil
}

func checkGetEx(args [][]byte) *katakv.Error {
	_, _, err := parseGetEx(args)
	return err
}

var _ = commands.Add(&command.Spec{
	Name: "getex", Syntax: "key [" + datatype.ExpirySyntax + " | PERSIST]", Arity: -2,
	Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues | command.SpecChangesExpiry, Since: "6.2.0",
	Complexity: "O(1)", Exec: requireString(getEx), Options: checkGetEx,
	Summary: "Returns the value of a key, and changes when it expires",
})

// getEx implements GETEX: it returns the value of a key, and optionally sets or removes its TTL. A time that has
// already passed deletes the key. As in Redis, an invalid expiry time is an error only if the key exists.
func getEx(tx command.Tx, args [][]byte) command.Reply {
	e, persist, _ := parseGetEx(args)
	v := tx.Find(args[1])
	if !v.Found() {
		return command.Reply{}
	}
	expireAt, err := e.At(tx, args[0])
	if err != nil {
		return command.ErrorReply(err)
	}
	reply := stringReply(tx, args[1])
	if (persist || e.Option != nil) && v.ExpireAt != expireAt {
		tx.Expire(args[1], expireAt)
	}
	switch {
	case e.Option != nil && expireAt <= tx.Now():
		command.NotifyDeleted(tx, args[1])
	case e.Option != nil:
		tx.Event(keyevent.Generic, "expire", args[1])
	case persist && v.ExpireAt != 0:
		tx.Event(keyevent.Generic, "persist", args[1])
	}
	return reply
}

func checkDelEx(args [][]byte) *katakv.Error {
	if len(args) != 2 && len(args) != 4 {
		return syntax.ErrArguments(args[0])
	}
	return nil
}

var _ = commands.Add(&command.Spec{
	Name: "delex", Syntax: "key [" + comparisonSyntax + "]", Arity: -2,
	Flags: command.SpecWrite | command.SpecFast | command.SpecChangesExpiry, Since: "8.4.0",
	Complexity: "O(1); O(N) to compare a value of N bytes", Access: "RW delete variable_flags", Exec: delEx,
	Options: checkDelEx, VariableAccess: delExAccess,
	Summary: "Deletes a key if its value passes a comparison",
})

// delEx implements DELEX: it deletes a key, optionally only if its value passes a comparison such as IFEQ. Without a
// condition it is DEL, for a key of any type. As in Redis, an invalid condition is an error only if the key exists.
func delEx(tx command.Tx, args [][]byte) command.Reply {
	if len(args) == 2 {
		return keyspace.Del(tx, args)
	}
	var c comparison
	switch v := tx.Find(args[1]); {
	case v.Type > command.TypeString:
		return command.ErrorReply(syntax.Invalidf("Key should be of string type if conditions are specified"))
	case v.Found() && !c.take(args[2:]):
		return command.ErrorReply(syntax.Invalidf("Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"))
	}
	return deleteIf(tx, args[1], c)
}

var _ = commands.Add(&command.Spec{
	Name: "delifeq", Syntax: "key value", Arity: 3,
	Flags: command.SpecWrite | command.SpecFast | command.SpecChangesExpiry, Since: "9.0.0",
	Complexity: "O(N) for a value of N bytes", Access: "RM delete",
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		return deleteIf(tx, args[1], comparison{by: compareEqual, operand: args[2]})
	},
	Summary: "Deletes a key if it has this value",
})

// deleteIf deletes a key if its value passes the comparison, for DELEX and DELIFEQ. It returns 1 if it deleted the key,
// and otherwise 0.
func deleteIf(tx command.Tx, key []byte, c comparison) command.Reply {
	v := tx.Find(key)
	if !v.Found() {
		return command.IntReply(0)
	}
	holds, err := c.holds(tx, key, v, nil)
	if err != nil {
		return command.ErrorReply(err)
	}
	if holds {
		tx.Delete(key)
		command.NotifyDeleted(tx, key)
	}
	return command.FlagReply(holds)
}

var _ = commands.Add(&command.Spec{
	Name: "digest", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "8.4.0",
	Complexity: "O(N) for N bytes", Exec: digestOf,
	Summary: "Returns the XXH3 hash of a value, by which IFDEQ and IFDNE compare",
})

func digestOf(tx command.Tx, args [][]byte) command.Reply {
	value := stringReply(tx, args[1])
	if value.Kind == command.ReplyBulk {
		value.Bulk = digest(value.Bulk)
	}
	return value
}
