package str

import (
	"math"
	"math/big"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

// boundedIncrement holds the options of INCREX. A long double represents every int64 exactly, and so every sum that is
// within the bounds: both kinds of numbers use the same arithmetic.
type boundedIncrement struct {
	float             bool // BYFLOAT
	by, lower, upper  *big.Float
	saturate, persist bool
	keepExpiry        bool // ENX: set the expiry only if the key has none
	expiry            datatype.Expiry
}

// The bounds without LBOUND and UBOUND.
var (
	maxInteger    = new(big.Float).SetInt64(math.MaxInt64)
	minInteger    = new(big.Float).SetInt64(math.MinInt64)
	maxLongDouble = new(big.Float).SetMantExp(new(big.Float).SetUint64(math.MaxUint64),
		syntax.MaxLongDoubleExponent-syntax.LongDoublePrecision)
	minLongDouble = new(big.Float).Neg(maxLongDouble)
)

// parseIncrEx parses the options of INCREX, each of which may occur once. The increment defaults to the integer 1, and
// the bounds to the whole range of an int64 or, with BYFLOAT, of a long double.
func parseIncrEx(args [][]byte) (o boundedIncrement, err *katakv.Error) {
	lowerAt, upperAt := 0, 0 // the bounds are parsed once the kind of number is known
	for i := 2; i < len(args) && err == nil; i++ {
		switch word, more := args[i], i+1 < len(args); {
		case more && o.by == nil && (syntax.EqualFold(word, "byint") || syntax.EqualFold(word, "byfloat")):
			i, o.float = i+1, syntax.EqualFold(word, "byfloat")
			if o.by, err = o.parseNumber("Increment", args[i]); err == nil && o.by.IsInf() {
				err = syntax.Invalidf("BYFLOAT increment cannot be Infinity")
			}
		case more && lowerAt == 0 && syntax.EqualFold(word, "lbound"):
			i, lowerAt = i+1, i+1
		case more && upperAt == 0 && syntax.EqualFold(word, "ubound"):
			i, upperAt = i+1, i+1
		case !o.saturate && syntax.EqualFold(word, "saturate"):
			o.saturate = true
		case !o.keepExpiry && !o.persist && syntax.EqualFold(word, "enx"):
			o.keepExpiry = true
		case !o.keepExpiry && !o.persist && o.expiry.Option == nil && syntax.EqualFold(word, "persist"):
			o.persist = true
		case !o.persist && o.expiry.Option == nil && o.expiry.Take(args[i:]):
			i++
		default:
			err = syntax.ErrSyntax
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

// checkIncrEx validates the options of INCREX before the command reaches its shard: their syntax, the order of the
// bounds, that ENX comes with an expiry, and the expiry's number.
func checkIncrEx(args [][]byte) *katakv.Error {
	o, err := parseIncrEx(args)
	switch {
	case err != nil:
	case o.lower.Cmp(o.upper) > 0:
		err = syntax.Invalidf("LBOUND can't be greater than UBOUND")
	case o.keepExpiry && o.expiry.Option == nil:
		err = syntax.Invalidf("ENX flag requires an expiration")
	default:
		_, err = o.expiry.At(nil, args[0])
	}
	return err
}

// parseNumber parses a number for INCREX: a float with BYFLOAT, and otherwise an integer. what names the number in the
// error message.
func (o *boundedIncrement) parseNumber(what string, text []byte) (*big.Float, *katakv.Error) {
	if o.float {
		if x, ok := syntax.ParseLongDouble(text); ok {
			return x, nil
		}
		return nil, syntax.Invalidf("%s is not a valid float", what)
	}
	if n, ok := syntax.ParseInt(text); ok {
		return new(big.Float).SetInt64(n), nil
	}
	return nil, syntax.Invalidf("%s is not an integer or out of range", what)
}

var _ = commands.Add(&command.Spec{
	Name: "increx",
	Syntax: "key [BYFLOAT increment | BYINT increment] [SATURATE] [LBOUND bound] [UBOUND bound] [" +
		datatype.ExpirySyntax + " | PERSIST] [ENX]",
	Arity: -2, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast | command.SpecChangesExpiry,
	Since: "8.8.0", Complexity: "O(1)", Exec: requireString(incrEx),
	Options: checkIncrEx,
	Summary: "Increments a number within bounds, sets its expiry, and returns the new value and the applied " +
		"increment. A result out of bounds changes nothing, or is capped with SATURATE",
})

// incrEx implements INCREX: it increments a number within bounds, optionally changes the key's TTL, and returns the new
// value and the increment that was applied. A result out of bounds is capped with SATURATE. Without SATURATE nothing
// changes, and the applied increment is zero. An expiry time that has already passed deletes the key.
func incrEx(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseIncrEx(args)
	key, old := args[1], new(big.Float)
	v := tx.Find(key)
	expireAt, err := o.expiry.At(tx, args[0])
	if err == nil && v.Found() {
		// One byte more than the longest number is enough to reject a large string.
		old, err = o.parseNumber("value", tx.Read(key, 0, min(v.Size, syntax.MaxLongDoubleBytes+1)))
	}
	if err != nil {
		return command.ErrorReply(err)
	}
	if old.IsInf() {
		return command.ErrorReply(syntax.Invalidf("value cannot be Infinity"))
	}
	value, capped := o.add(old)
	if capped && !o.saturate {
		return o.reply(old, new(big.Float))
	}
	// After saturation the applied increment differs from the requested one, and may not be representable.
	applied, finite := syntax.AddLongDoubles(value, new(big.Float).Neg(old))
	if !finite {
		return command.ErrorReply(syntax.Invalidf("applied increment would be Infinity"))
	}
	if _, accuracy := applied.Int64(); !o.float && accuracy != big.Exact {
		return command.ErrorReply(syntax.Invalidf("applied increment would overflow"))
	}
	expires := o.expiry.Option != nil && (!o.keepExpiry || v.ExpireAt == 0)
	switch {
	case expires && expireAt <= tx.Now():
		keyspace.Del(tx, args[:2])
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

// add returns old plus the increment of INCREX. If the sum is out of bounds or overflows, it returns the bound that was
// exceeded, and capped is true.
func (o *boundedIncrement) add(old *big.Float) (value *big.Float, capped bool) {
	switch sum, finite := syntax.AddLongDoubles(old, o.by); {
	case sum.Cmp(o.upper) > 0, !finite && sum.Sign() > 0:
		return o.upper, true
	case sum.Cmp(o.lower) < 0, !finite:
		return o.lower, true
	default:
		return sum, false
	}
}

// store writes the result of INCREX as text, with an expiry time; 0 means never. It emits the keyspace event of INCRBY
// or, with BYFLOAT, of INCRBYFLOAT.
func (o *boundedIncrement) store(tx command.Tx, key []byte, value *big.Float, expireAt int64) {
	event := "incrby"
	if o.float {
		event = "incrbyfloat"
	}
	tx.Set(key, syntax.FormatLongDouble(value), expireAt)
	tx.Event(keyevent.String, event, key)
}

// reply returns the reply of INCREX: the key's value and the applied increment, as doubles with BYFLOAT and otherwise
// as integers.
func (o *boundedIncrement) reply(value, applied *big.Float) command.Reply {
	number := func(x *big.Float) command.Reply {
		if o.float {
			return command.Reply{Kind: command.ReplyDouble, Bulk: syntax.FormatLongDouble(x)}
		}
		n, _ := x.Int64()
		return command.IntReply(n)
	}
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{number(value), number(applied)}}
}
