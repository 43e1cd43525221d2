package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
)

// setOptions are the options of SET, after key and value.
type setOptions struct {
	comparison comparison
	returnOld  bool // GET: return the old value
	keepTTL    bool // KEEPTTL: keep the expiry of the old value
	expiry     expiry
}

func (o *setOptions) needsOld() bool {
	return o.returnOld || o.keepTTL || o.comparison.by != compareNone
}

// OnlyOverwrites reports whether the operation sets its keys to strings, whatever they hold.
func (op *Operation) OnlyOverwrites() bool {
	switch op.Spec.FullName() {
	case "set":
		o, _ := parseSet(op.Args)
		return !o.needsOld()
	case "kata|set":
		o, _ := parseSetRecord(op.Args)
		return !o.needsOld()
	case "mset", "setex", "psetex":
		return true
	}
	return false
}

func parseSet(args [][]byte) (o setOptions, err *katakv.Error) {
	return parseSetOptions(args[3:])
}

func parseSetOptions(args [][]byte) (o setOptions, err *katakv.Error) {
	for i := 0; i < len(args); i++ {
		switch rest := args[i:]; {
		case o.comparison.takeExistence(rest[0]):
		case o.comparison.take(rest):
			i++
		case equalFold(rest[0], "get"):
			o.returnOld = true
		case equalFold(rest[0], "keepttl") && o.expiry.option == nil:
			o.keepTTL = true
		case !o.keepTTL && o.expiry.take(rest):
			i++
		default:
			return o, errSyntax
		}
	}
	return o, nil
}

func checkSet(args [][]byte) *katakv.Error {
	o, err := parseSet(args)
	if err == nil {
		_, err = o.expiry.at(nil, args[0])
	}
	return err
}

var _ = register(&Spec{
	Name: "set", Syntax: "key value [NX | XX | " + comparisonSyntax + "] [GET] [" + expirySyntax + " | KEEPTTL]",
	Arity: -3, Flags: SpecWrite | SpecDenyOOM, Group: GroupString, Since: "1.0.0",
	Complexity: "O(1); O(N) to compare a value of N bytes", Exec: set, Options: checkSet, variableNeeds: setNeeds,
	Summary: "Sets the value of a key and its expiry, optionally only if it is absent (NX), exists (XX) or passes a " +
		"comparison",
})

// set stores a string. It reads the old value only if an option needs it.
func set(tx Tx, args [][]byte) Reply {
	key, value := args[1], args[2]
	if len(args) == 3 {
		tx.Set(key, value, 0)
		notifySet(tx, key, false, 0)
		return OKReply()
	}
	o, _ := parseSet(args)
	expireAt, err := o.expiry.at(tx, args[0])
	if err != nil {
		return ErrorReply(err)
	}
	ifSet, ifNotSet := OKReply(), Reply{}
	if o.needsOld() {
		v := tx.Find(key)
		if o.returnOld {
			ifSet = stringReply(tx, key)
			ifNotSet = ifSet
			if ifSet.Kind == ReplyError {
				return ifSet
			}
		}
		holds, err := o.comparison.holds(tx, key, v, ifNotSet.Bulk)
		if err != nil {
			return ErrorReply(err)
		}
		if !holds {
			return ifNotSet
		}
		if o.keepTTL {
			expireAt = v.ExpireAt
		}
	}
	if o.expiry.option != nil && expireAt <= tx.Now() {
		del(tx, args[:2])
		return ifSet
	}
	tx.Set(key, value, expireAt)
	notifySet(tx, key, o.expiry.option != nil, expireAt)
	return ifSet
}

var _ = register(&Spec{
	Name: "setnx", Syntax: "key value", Arity: 3, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupString,
	Since: "1.0.0", Complexity: "O(1)", Exec: setNX,
	Summary: "Sets the value of a key only when it is absent",
})

func setNX(tx Tx, args [][]byte) Reply {
	if tx.Exists(args[1]) {
		return IntReply(0)
	}
	tx.Set(args[1], args[2], 0)
	notifySet(tx, args[1], false, 0)
	return IntReply(1)
}

func checkSetWithExpiry(option *expiryOption) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error {
		e := expiry{option: option, count: args[2]}
		_, err := e.at(nil, args[0])
		return err
	}
}

var _ = register(&Spec{
	Name: "setex", Syntax: "key seconds value", Arity: 4, Flags: SpecWrite | SpecDenyOOM, Group: GroupString,
	Since: "2.0.0", Complexity: "O(1)", Exec: setWithExpiry(&expireIn), Options: checkSetWithExpiry(&expireIn),
	Summary: "Sets the value of a key, which expires after some seconds",
})

var _ = register(&Spec{
	Name: "psetex", Syntax: "key milliseconds value", Arity: 4, Flags: SpecWrite | SpecDenyOOM, Group: GroupString,
	Since: "2.6.0", Complexity: "O(1)", Exec: setWithExpiry(&expireInMs), Options: checkSetWithExpiry(&expireInMs),
	Summary: "Sets the value of a key, which expires after some milliseconds",
})

// setWithExpiry returns the function of SETEX or PSETEX.
func setWithExpiry(option *expiryOption) func(tx Tx, args [][]byte) Reply {
	return func(tx Tx, args [][]byte) Reply {
		e := expiry{option: option, count: args[2]}
		expireAt, err := e.at(tx, args[0])
		if err != nil {
			return ErrorReply(err)
		}
		tx.Set(args[1], args[3], expireAt)
		notifySet(tx, args[1], true, expireAt)
		return OKReply()
	}
}

// parseGetEx parses the options of GETEX: an expiry, or PERSIST, which removes it.
func parseGetEx(args [][]byte) (e expiry, persist bool, err *katakv.Error) {
	for i := 2; i < len(args); i++ {
		switch rest := args[i:]; {
		case equalFold(rest[0], "persist") && e.option == nil:
			persist = true
		case !persist && e.take(rest):
			i++
		default:
			return e, persist, errSyntax
		}
	}
	return e, persist, nil
}

func checkGetEx(args [][]byte) *katakv.Error {
	_, _, err := parseGetEx(args)
	return err
}

var _ = register(&Spec{
	Name: "getex", Syntax: "key [" + expirySyntax + " | PERSIST]", Arity: -2, Flags: SpecWrite | SpecFast,
	Group: GroupString, Since: "6.2.0", Complexity: "O(1)", Exec: requireString(getEx), Options: checkGetEx,
	Summary: "Returns the value of a key, and changes when it expires",
})

// getEx checks the number of an expiry option only if the key exists, as Redis does.
func getEx(tx Tx, args [][]byte) Reply {
	e, persist, _ := parseGetEx(args)
	v := tx.Find(args[1])
	if !v.Found() {
		return Reply{}
	}
	expireAt, err := e.at(tx, args[0])
	if err != nil {
		return ErrorReply(err)
	}
	reply := stringReply(tx, args[1])
	if (persist || e.option != nil) && v.ExpireAt != expireAt {
		tx.Expire(args[1], expireAt)
	}
	switch {
	case e.option != nil && expireAt <= tx.Now():
		notifyDeleted(tx, args[1])
	case e.option != nil:
		tx.Event(keyevent.Generic, "expire", args[1])
	case persist && v.ExpireAt != 0:
		tx.Event(keyevent.Generic, "persist", args[1])
	}
	return reply
}

func checkDelEx(args [][]byte) *katakv.Error {
	if len(args) != 2 && len(args) != 4 {
		return errArguments(args[0])
	}
	return nil
}

var _ = register(&Spec{
	Name: "delex", Syntax: "key [" + comparisonSyntax + "]", Arity: -2, Flags: SpecWrite | SpecFast, Group: GroupString,
	Since: "8.4.0", Complexity: "O(1); O(N) to compare a value of N bytes", Exec: delEx, Options: checkDelEx,
	optionsFeatureLevel: func(args [][]byte) katakv.FeatureLevel { // older nodes cannot decode an unknown condition
		return redis8LevelIf(len(args) > 2 && !new(comparison).take(args[2:]))
	},
	Summary: "Deletes a key if its value passes a comparison",
})

func delEx(tx Tx, args [][]byte) Reply {
	if len(args) == 2 {
		return del(tx, args)
	}
	var c comparison
	switch v := tx.Find(args[1]); {
	case v.Type > TypeString:
		return ErrorReply(invalidf("Key should be of string type if conditions are specified"))
	case v.Found() && !c.take(args[2:]):
		return ErrorReply(invalidf("Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"))
	}
	return deleteIf(tx, args[1], c)
}

var _ = register(&Spec{
	Name: "delifeq", Syntax: "key value", Arity: 3, Flags: SpecWrite | SpecFast, Group: GroupString, Since: "9.0.0",
	FeatureLevel: feature.Level11, Complexity: "O(N) for a value of N bytes",
	Exec: func(tx Tx, args [][]byte) Reply {
		return deleteIf(tx, args[1], comparison{by: compareEqual, operand: args[2]})
	},
	Summary: "Deletes a key if it has this value",
})

func deleteIf(tx Tx, key []byte, c comparison) Reply {
	v := tx.Find(key)
	if !v.Found() {
		return IntReply(0)
	}
	holds, err := c.holds(tx, key, v, nil)
	if err != nil {
		return ErrorReply(err)
	}
	if holds {
		tx.Delete(key)
		notifyDeleted(tx, key)
	}
	return yesNo(holds)
}

var _ = register(&Spec{
	Name: "digest", Syntax: "key", Arity: 2, Flags: SpecReadOnly | SpecFast, Group: GroupString, Since: "8.4.0",
	Complexity: "O(N) for N bytes", Exec: digestOf,
	Summary: "Returns the XXH3 hash of a value, by which IFDEQ and IFDNE compare",
})

func digestOf(tx Tx, args [][]byte) Reply {
	value := stringReply(tx, args[1])
	if value.Kind == ReplyBulk {
		value.Bulk = digest(value.Bulk)
	}
	return value
}
