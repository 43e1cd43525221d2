package stream

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// streamAddOptions are the arguments of XADD, or those of XTRIM.
type streamAddOptions struct {
	trims    bool
	trimming Trimming

	noCreate      bool // NOMKSTREAM: do not create a stream
	anyID, anySeq bool // the id or its second number is to be chosen
	id            ID
	fields        [][]byte

	// producer is set by IDMP and IDMPAUTO, iid only by IDMP.
	producer, iid []byte
	// producerAt is the position of that option, and idAt the position of a valid id other than *.
	producerAt, idAt int
}

// defaultTrimLimit is how many entries an approximate trimming removes if there is no LIMIT.
const defaultTrimLimit = 10000

var (
	errTwoTrimmings = syntax.Invalidf("syntax error, MAXLEN and MINID options at the same time are not compatible")
	errMaxLen       = syntax.Invalidf("The MAXLEN argument must be >= 0.")
	errLimit        = syntax.Invalidf("The LIMIT argument must be >= 0.")
	errLimitAlone   = syntax.Invalidf("syntax error, LIMIT cannot be used without specifying a trimming strategy")
	errLimitExactly = syntax.Invalidf("syntax error, LIMIT cannot be used without the special ~ option")
	errNoTrimming   = syntax.Invalidf("syntax error, XTRIM must be called with a trimming strategy")
)

// parseStreamAdd parses the arguments of XADD: the options, the id, and then at least one pair of field and value. It
// rejects the explicit id 0-0, which no entry may have.
func parseStreamAdd(args [][]byte) (o streamAddOptions, err *katakv.Error) {
	at, err := o.parse(args, true)
	if err != nil {
		return o, err
	}
	if at < len(args) {
		o.fields = args[at+1:]
	}
	switch {
	case len(o.fields) == 0 || len(o.fields)%2 != 0:
		return o, syntax.ErrArguments(args[0])
	case !o.anyID && !o.anySeq && o.id == ID{}:
		return o, errNoID
	}
	return o, nil
}

// parse parses the options after the key of XADD, if adds is set, or of XTRIM. The commands share the trimming
// options. For XADD, the first argument that is not an option is the entry's id: parse reads it, stops, and returns
// its position.
func (o *streamAddOptions) parse(args [][]byte, adds bool) (at int, err *katakv.Error) {
	limited, referenced := false, false
	for at = 2; at < len(args) && err == nil; at++ {
		more := at+1 < len(args)
		switch arg := args[at]; {
		case adds && string(arg) == "*":
			o.anyID = true
			return at, o.check(limited, adds)
		case more && (syntax.EqualFold(arg, "maxlen") || syntax.EqualFold(arg, "minid")):
			at, err = o.parseThreshold(args, at)
		case more && syntax.EqualFold(arg, "limit"):
			at++
			limited = true
			err = o.parseLimit(args[at])
		case !referenced && isReferences(arg):
			o.trimming.References, referenced = references(arg)
		case adds && syntax.EqualFold(arg, "nomkstream"):
			o.noCreate = true
		case adds && (more && syntax.EqualFold(arg, "idmpauto") || at+2 < len(args) && syntax.EqualFold(arg, "idmp")):
			at, err = o.parseProducer(args, at)
		case adds:
			if err = o.parseID(arg); err == nil {
				o.idAt, err = at, o.check(limited, adds)
			}
			return at, err
		default:
			err = syntax.ErrSyntax
		}
	}
	if err == nil {
		err = o.check(limited, adds)
	}
	return at, err
}

// parseThreshold parses the trimming option "MAXLEN|MINID [=|~] threshold" of XADD or XTRIM at position at, and
// returns the position of the threshold. ~ asks for approximate trimming. Only one such option is allowed.
func (o *streamAddOptions) parseThreshold(args [][]byte, at int) (end int, err *katakv.Error) {
	if o.trims {
		return at, errTwoTrimmings
	}
	t := &o.trimming
	o.trims, t.ByID = true, syntax.EqualFold(args[at], "minid")
	at++
	if sign := string(args[at]); at+1 < len(args) && (sign == "~" || sign == "=") {
		t.Approximate = sign == "~"
		at++
	}
	if t.ByID {
		t.MinID, err = parseExactID(args[at], 0)
		return at, err
	}
	n, err := syntax.ParseAtLeast(args[at], 0, errMaxLen)
	t.MaxLen = uint64(n)
	return at, err
}

func (o *streamAddOptions) parseLimit(arg []byte) *katakv.Error {
	n, err := syntax.ParseAtLeast(arg, 0, errLimit)
	o.trimming.Limit = int(min(n, math.MaxInt32))
	return err
}

// parseID parses the id argument of XADD: an explicit id, or "ms-*", for which the stream chooses the sequence
// number.
func (o *streamAddOptions) parseID(arg []byte) (err *katakv.Error) {
	if n := len(arg) - 2; n > 0 && string(arg[n:]) == "-*" {
		o.anySeq, arg = true, arg[:n]
		if ms, ok := ParseNumber(arg); ok {
			o.id.Ms = ms
			return nil
		}
		return errStreamID
	}
	o.id, err = parseExactID(arg, 0)
	return err
}

// check validates the combination of trimming options of XADD (adds is set) or XTRIM, once all are parsed. limited
// says that LIMIT was given, which requires approximate trimming (~). Without LIMIT, approximate trimming gets a
// default limit, which bounds the work of one command.
func (o *streamAddOptions) check(limited, adds bool) *katakv.Error {
	switch {
	case o.trimming.Limit > 0 && !o.trims:
		return errLimitAlone
	case !adds && !o.trims:
		return errNoTrimming
	case limited && !o.trimming.Approximate:
		return errLimitExactly
	case !limited && o.trimming.Approximate:
		o.trimming.Limit = defaultTrimLimit
	}
	return nil
}
