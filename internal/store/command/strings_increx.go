package command

import (
	"math"
	"math/big"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
)

// boundedIncrement holds the options of INCREX. A long double represents every int64 exactly, and so every sum that is
// within the bounds: both kinds of numbers use the same arithmetic.
type boundedIncrement struct {
	float             bool // BYFLOAT
	by, lower, upper  *big.Float
	saturate, persist bool
	keepExpiry        bool // ENX: set the expiry only if the key has none
	expiry            expiry
}

// The bounds without LBOUND and UBOUND.
var (
	maxInteger    = new(big.Float).SetInt64(math.MaxInt64)
	minInteger    = new(big.Float).SetInt64(math.MinInt64)
	maxLongDouble = new(big.Float).SetMantExp(new(big.Float).SetUint64(math.MaxUint64),
		maxLongDoubleExponent-longDoublePrecision)
	minLongDouble = new(big.Float).Neg(maxLongDouble)
)

func parseIncrEx(args [][]byte) (o boundedIncrement, err *katakv.Error) {
	lowerAt, upperAt := 0, 0 // the bounds are parsed once the kind of number is known
	for i := 2; i < len(args) && err == nil; i++ {
		switch word, more := args[i], i+1 < len(args); {
		case more && o.by == nil && (equalFold(word, "byint") || equalFold(word, "byfloat")):
			i, o.float = i+1, equalFold(word, "byfloat")
			if o.by, err = o.parseNumber("Increment", args[i]); err == nil && o.by.IsInf() {
				err = invalidf("BYFLOAT increment cannot be Infinity")
			}
		case more && lowerAt == 0 && equalFold(word, "lbound"):
			i, lowerAt = i+1, i+1
		case more && upperAt == 0 && equalFold(word, "ubound"):
			i, upperAt = i+1, i+1
		case !o.saturate && equalFold(word, "saturate"):
			o.saturate = true
		case !o.keepExpiry && !o.persist && equalFold(word, "enx"):
			o.keepExpiry = true
		case !o.keepExpiry && !o.persist && o.expiry.option == nil && equalFold(word, "persist"):
			o.persist = true
		case !o.persist && o.expiry.option == nil && o.expiry.take(args[i:]):
			i++
		default:
			err = errSyntax
		}
	}
	if o.by == nil {
		o.by = big.NewFloat(1)
	}
	if o.lower, o.upper = minInteger, maxInteger; o.float {
		o.lower, o.upper = minLongDouble, maxLongDouble
	}
	if err == nil && lowerAt > 0 {
		o.lower, err = o.parseNumber("LBOUND", args[lowerAt])
	}
	if err == nil && upperAt > 0 {
		o.upper, err = o.parseNumber("UBOUND", args[upperAt])
	}
	return o, err
}

func checkIncrEx(args [][]byte) *katakv.Error {
	o, err := parseIncrEx(args)
	switch {
	case err != nil:
	case o.lower.Cmp(o.upper) > 0:
		err = invalidf("LBOUND can't be greater than UBOUND")
	case o.keepExpiry && o.expiry.option == nil:
		err = invalidf("ENX flag requires an expiration")
	default:
		_, err = o.expiry.at(nil, args[0])
	}
	return err
}

// parseNumber parses a number of the increment's kind. The error starts with what.
func (o *boundedIncrement) parseNumber(what string, text []byte) (*big.Float, *katakv.Error) {
	if o.float {
		if x, ok := parseLongDouble(text); ok {
			return x, nil
		}
		return nil, invalidf("%s is not a valid float", what)
	}
	if n, ok := ParseInt(text); ok {
		return new(big.Float).SetInt64(n), nil
	}
	return nil, invalidf("%s is not an integer or out of range", what)
}

var _ = register(&Spec{
	Name: "increx", Syntax: "key [BYFLOAT increment | BYINT increment] [SATURATE] [LBOUND bound] [UBOUND bound] [" +
		expirySyntax + " | PERSIST] [ENX]",
	Arity: -2, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupString, Since: "8.8.0", FeatureLevel: feature.Level11,
	Complexity: "O(1)", Exec: requireString(incrEx), Options: checkIncrEx,
	Summary: "Increments a number within bounds, sets its expiry, and returns the new value and the applied " +
		"increment. A result out of bounds changes nothing, or is capped with SATURATE",
})

func incrEx(tx Tx, args [][]byte) Reply {
	o, _ := parseIncrEx(args)
	key, old := args[1], new(big.Float)
	v := tx.Find(key)
	expireAt, err := o.expiry.at(tx, args[0])
	if err == nil && v.Found() {
		old, err = o.parseNumber("value", tx.Read(key, 0, min(v.Size, maxLongDoubleBytes+1)))
	}
	if err != nil {
		return ErrorReply(err)
	}
	if old.IsInf() {
		return ErrorReply(invalidf("value cannot be Infinity"))
	}
	value, capped := o.add(old)
	if capped && !o.saturate {
		return o.reply(old, new(big.Float))
	}
	applied, finite := addLongDoubles(value, new(big.Float).Neg(old))
	if !finite {
		return ErrorReply(invalidf("applied increment would be Infinity"))
	}
	if _, accuracy := applied.Int64(); !o.float && accuracy != big.Exact {
		return ErrorReply(invalidf("applied increment would overflow"))
	}
	expires := o.expiry.option != nil && (!o.keepExpiry || v.ExpireAt == 0)
	switch {
	case expires && expireAt <= tx.Now():
		del(tx, args[:2])
	case expires:
		o.store(tx, key, value, expireAt)
		tx.Event(keyevent.Generic, "expire", key)
	case o.persist && v.ExpireAt != 0:
		o.store(tx, key, value, 0)
		tx.Event(keyevent.Generic, "persist", key)
	default:
		o.store(tx, key, value, v.ExpireAt)
	}
	return o.reply(value, applied)
}

// add returns the incremented value, or the bound that it exceeds.
func (o *boundedIncrement) add(old *big.Float) (value *big.Float, capped bool) {
	switch sum, finite := addLongDoubles(old, o.by); {
	case sum.Cmp(o.upper) > 0, !finite && sum.Sign() > 0:
		return o.upper, true
	case sum.Cmp(o.lower) < 0, !finite:
		return o.lower, true
	default:
		return sum, false
	}
}

func (o *boundedIncrement) store(tx Tx, key []byte, value *big.Float, expireAt int64) {
	event := "incrby"
	if o.float {
		event = "incrbyfloat"
	}
	tx.Set(key, formatLongDouble(value), expireAt)
	tx.Event(keyevent.String, event, key)
}

func (o *boundedIncrement) reply(value, applied *big.Float) Reply {
	number := func(x *big.Float) Reply {
		if o.float {
			return Reply{Kind: ReplyDouble, Bulk: formatLongDouble(x)}
		}
		n, _ := x.Int64()
		return IntReply(n)
	}
	return Reply{Kind: ReplyArray, Array: []Reply{number(value), number(applied)}}
}
