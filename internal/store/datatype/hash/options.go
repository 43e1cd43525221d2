package hash

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

// The options of HEXPIRE, HGETEX and HSETEX may stand before or after FIELDS.

var (
	errFieldsNumber    = syntax.Invalidf("invalid number of fields")
	errFieldsTwice     = syntax.Invalidf("FIELDS keyword specified multiple times")
	errFieldsMissing   = syntax.Invalidf("missing FIELDS argument")
	errFieldConditions = syntax.Invalidf("Only one of FXX or FNX arguments can be specified")
)

func errUnknownArgument(arg []byte) *katakv.Error {
	return syntax.Invalidf("unknown argument: %s", syntax.Echoed(arg))
}

// takeFields parses FIELDS numfields at the start of args, and returns the arguments of that many fields; options may
// follow them. words is the number of arguments for each field: 1, or 2 if a value follows. errCount is the error for
// an invalid numfields, whose text differs between Redis's commands.
func takeFields(args [][]byte, words int64, errCount *katakv.Error) ([][]byte, *katakv.Error) {
	switch n, ok := syntax.ParseInt(args[1]); {
	case !ok || n < 1 || n > math.MaxInt32:
		return nil, errCount
	case n*words > int64(len(args)-2):
		return nil, syntax.Invalidf("wrong number of arguments")
	default:
		return args[2 : 2+n*words], nil
	}
}

// parseExpireFields parses the arguments of HEXPIRE after the time: the list of fields, and an optional condition (NX,
// XX, GT or LT) before or after it. The condition is returned in lower case. Two different conditions are an error,
// which is only reported if there is no other.
func parseExpireFields(args [][]byte) (condition string, fields [][]byte, err *katakv.Error) {
	conflict := false
	for i := 0; i < len(args) && err == nil; i++ {
		switch word := string(syntax.Lower(nil, args[i])); {
		case word == "nx" || word == "xx" || word == "gt" || word == "lt":
			condition, conflict = word, conflict || condition != "" && condition != word
		case word != "fields":
			err = errUnknownArgument(args[i])
		case fields != nil:
			err = errFieldsTwice
		case i+2 >= len(args):
			err = syntax.Invalidf("FIELDS requires at least numfields and one field argument")
		default:
			fields, err = takeFields(args[i:], 1, errFieldsZero)
			i += 1 + len(fields)
		}
	}
	switch {
	case err != nil:
	case fields == nil:
		err = errFieldsMissing
	case conflict:
		err = syntax.Invalidf("Multiple condition flags specified")
	}
	return condition, fields, err
}

// fieldOptions are the arguments of HGETEX or HSETEX after the key.
type fieldOptions struct {
	keyAbsent, keyPresent bool // NX, XX
	absent, present       bool // FNX, FXX: only if none of the fields exists, or all do
	keepTTL, persist      bool
	expires               bool // the fields expire at the time at
	at                    int64
	fields                [][]byte // for HSETEX, fields and values in turn
}

// parseFieldOptions parses the arguments of HSETEX if sets is true, and otherwise those of HGETEX. Options may precede
// or follow the list of fields. tx gives the time from which a relative TTL counts; with a nil tx the arguments are
// only validated.
func parseFieldOptions(tx command.Tx, args [][]byte, sets bool) (o fieldOptions, err *katakv.Error) {
	words, untimed := int64(1), "PERSIST"
	if sets {
		words, untimed = 2, "KEEPTTL"
	}
	for i := 2; i < len(args) && err == nil; i++ {
		word, option := args[i], datatype.ExpiryOptionOf(args[i])
		keep, persist := sets && syntax.EqualFold(word, "keepttl"), !sets && syntax.EqualFold(word, "persist")
		switch {
		case syntax.EqualFold(word, "fields") && o.fields != nil:
			err = errFieldsTwice
		case syntax.EqualFold(word, "fields") && i+1 == len(args):
			err = syntax.ErrArguments(args[0])
		case syntax.EqualFold(word, "fields"):
			o.fields, err = takeFields(args[i:], words, errFieldsNumber)
			i += 1 + len(o.fields)
		case (keep || persist || option != nil) && (o.keepTTL || o.persist || o.expires):
			err = syntax.Invalidf("Only one of EX, PX, EXAT, PXAT or %s arguments can be specified", untimed)
		case keep || persist:
			o.keepTTL, o.persist = keep, persist
		case option != nil && i+1 == len(args):
			err = syntax.Invalidf("missing expire time")
		case option != nil:
			i, o.expires = i+1, true
			o.at, err = fieldExpiry(tx, args[0], args[i], option.Unit, !option.Relative)
		case sets:
			err = o.parseCondition(word)
		default:
			err = errUnknownArgument(word)
		}
	}
	if err == nil && o.fields == nil {
		err = errFieldsMissing
	}
	return o, err
}

// parseCondition parses one condition of HSETEX. FNX and FXX require that none or all of the fields exist; NX and XX
// that the key is absent or present. The two conditions of a pair exclude each other.
func (o *fieldOptions) parseCondition(word []byte) *katakv.Error {
	switch absent, present := syntax.EqualFold(word, "fnx"), syntax.EqualFold(word, "fxx"); {
	case (absent || present) && (o.absent || o.present):
		return errFieldConditions
	case absent || present:
		o.absent, o.present = absent, present
	case syntax.EqualFold(word, "nx"):
		o.keyAbsent = true
	case syntax.EqualFold(word, "xx"):
		o.keyPresent = true
	default:
		return errUnknownArgument(word)
	}
	if o.keyAbsent && o.keyPresent {
		return syntax.ErrSyntax
	}
	return nil
}
