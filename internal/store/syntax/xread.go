package syntax

import (
	"math"
	"slices"
	"time"

	"github.com/katakv/katakv"
)

// XRead are the arguments of XREAD and XREADGROUP.
type XRead struct {
	Group, Consumer []byte // nil for XREAD
	NoAck           bool
	Count           int64 // 0 means all
	// Claims is set by CLAIM: entries that were pending for MinIdle milliseconds come before new ones.
	Claims  bool
	MinIdle int64
	// BlockAt is the position of the milliseconds after BLOCK; 0 if the command does not wait. block is their number; 0
	// means without limit.
	BlockAt int
	block   int64
	// KeysAt is the position of the first key, and Keys is how many there are. As many ids follow.
	KeysAt, Keys int
}

var (
	errUnexpectedGroup = Invalidf("The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
	errUnexpectedNoAck = Invalidf("The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
	errMissingGroup    = Invalidf("Missing GROUP option for XREADGROUP")
)

// ParseXRead parses the options of XREAD or XREADGROUP, with Redis's errors, and locates the keys. Parsing ends at
// STREAMS: the first half of the remaining arguments are keys, and the second half are their ids.
func ParseXRead(args [][]byte) (o XRead, err *katakv.Error) {
	inGroup := !EqualFold(args[0], "xread")
	for at := 1; at < len(args) && o.KeysAt == 0 && err == nil; at++ {
		var ok bool
		switch arg, more := args[at], len(args)-at-1; {
		case more > 0 && EqualFold(arg, "block"):
			at++
			o.BlockAt = at
			o.block, err = parseMilliseconds(args[at])
		case more > 0 && EqualFold(arg, "claim"):
			at++
			err = o.parseClaim(args[at], inGroup)
		case more > 0 && EqualFold(arg, "count"):
			at++
			if o.Count, ok = ParseInt(args[at]); !ok {
				return o, ErrNotInteger
			}
			o.Count = max(o.Count, 0)
		case more > 0 && EqualFold(arg, "streams"):
			if o.KeysAt, o.Keys = at+1, more/2; more%2 != 0 {
				return o, errUnbalanced(inGroup)
			}
		case more > 1 && EqualFold(arg, "group"):
			if !inGroup {
				return o, errUnexpectedGroup
			}
			o.Group, o.Consumer = args[at+1], args[at+2]
			at += 2
		case EqualFold(arg, "noack"):
			if !inGroup {
				return o, errUnexpectedNoAck
			}
			o.NoAck = true
		default:
			return o, ErrSyntax
		}
	}
	switch {
	case err != nil:
	case o.KeysAt == 0:
		err = ErrSyntax
	case inGroup && o.Group == nil:
		err = errMissingGroup
	}
	return o, err
}

// parseMilliseconds parses the number after BLOCK.
func parseMilliseconds(arg []byte) (int64, *katakv.Error) {
	n, ok := ParseInt(arg)
	switch {
	case !ok:
		return 0, Invalidf("timeout is not an integer or out of range")
	case n < 0:
		return 0, Invalidf("timeout is negative")
	}
	return n, nil
}

// parseClaim parses the value of XREADGROUP's option CLAIM: the milliseconds for which a pending entry must have been
// idle to be claimed. inGroup is false for XREAD, which rejects the option.
func (o *XRead) parseClaim(minIdle []byte, inGroup bool) *katakv.Error {
	switch o.MinIdle, o.Claims = ParseInt(minIdle); {
	case !inGroup:
		return Invalidf("The CLAIM option is only supported by XREADGROUP. You called XREAD instead.")
	case !o.Claims:
		return Invalidf("min-idle-time is not an integer or out of range")
	case o.MinIdle < 0:
		return Invalidf("min-idle-time must be a positive integer")
	}
	return nil
}

func errUnbalanced(inGroup bool) *katakv.Error {
	name, ids := "xread", "an ID, '+', or '$'"
	if inGroup {
		name, ids = "xreadgroup", "an ID or '>'"
	}
	return Invalidf("Unbalanced '%s' list of streams: for each stream key %s must be specified.", name, ids)
}

// IDs returns the stream ids, which follow the keys in args.
func (o *XRead) IDs(args [][]byte) [][]byte { return args[o.KeysAt+o.Keys:] }

// IsLastID reports whether an id is $, which stands for the last id of the stream when the command begins.
func IsLastID(id []byte) bool { return string(id) == "$" }

// Blocking returns the timeout and other blocking parameters of an XREAD or XREADGROUP, or false if the command never
// blocks. It does not block without BLOCK. Nor does an XREADGROUP with any id other than ">": that reads the consumer's
// pending entries, and always has an answer. AfterLastID tells the caller to replace each id $ by the stream's last id
// before it waits.
func (o *XRead) Blocking(args [][]byte) (Blocking, bool) {
	asksPending := func(id []byte) bool { return string(id) != ">" }
	if o.BlockAt == 0 || o.Group != nil && slices.ContainsFunc(o.IDs(args), asksPending) {
		return Blocking{}, false
	}
	return Blocking{
		Timeout:   time.Duration(min(o.block, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond,
		TimeoutAt: o.BlockAt, InMilliseconds: true, AfterLastID: slices.ContainsFunc(o.IDs(args), IsLastID),
	}, true
}
