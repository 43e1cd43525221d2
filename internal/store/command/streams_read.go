package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/stream"
)

// streamReadOptions are the arguments of XREAD and XREADGROUP.
type streamReadOptions struct {
	group, consumer []byte // nil for XREAD
	noAck           bool
	count           int64 // 0 means all
	// claims is set by CLAIM: entries that were pending for minIdle milliseconds come before new ones.
	claims  bool
	minIdle int64
	// blockAt is the position of the milliseconds after BLOCK; 0 if the command does not wait. block is their number; 0
	// means without limit.
	blockAt int
	block   int64
	// keysAt is the position of the first key, and keys is how many there are. As many ids follow.
	keysAt, keys int
	// delivered is how many bytes of new entries XREADGROUP has delivered so far.
	delivered int
}

var (
	errUnexpectedGroup = katakv.Errorf(katakv.CodeInvalid,
		"The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
	errUnexpectedNoAck = katakv.Errorf(katakv.CodeInvalid,
		"The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
	errMissingGroup = katakv.Errorf(katakv.CodeInvalid, "Missing GROUP option for XREADGROUP")
)

func checkStreamRead(args [][]byte) *katakv.Error {
	_, err := parseStreamRead(args)
	return err
}

// parseStreamRead parses XREAD or XREADGROUP.
func parseStreamRead(args [][]byte) (o streamReadOptions, err *katakv.Error) {
	inGroup := !equalFold(args[0], "xread")
	for at := 1; at < len(args) && o.keysAt == 0 && err == nil; at++ {
		var ok bool
		switch arg, more := args[at], len(args)-at-1; {
		case more > 0 && equalFold(arg, "block"):
			at++
			o.blockAt = at
			o.block, err = parseMilliseconds(args[at])
		case more > 0 && equalFold(arg, "claim"):
			at++
			err = o.parseClaim(args[at], inGroup)
		case more > 0 && equalFold(arg, "count"):
			at++
			if o.count, ok = ParseInt(args[at]); !ok {
				return o, errNotInteger
			}
			o.count = max(o.count, 0)
		case more > 0 && equalFold(arg, "streams"):
			if o.keysAt, o.keys = at+1, more/2; more%2 != 0 {
				return o, errUnbalanced(inGroup)
			}
		case more > 1 && equalFold(arg, "group"):
			if !inGroup {
				return o, errUnexpectedGroup
			}
			o.group, o.consumer = args[at+1], args[at+2]
			at += 2
		case equalFold(arg, "noack"):
			if !inGroup {
				return o, errUnexpectedNoAck
			}
			o.noAck = true
		default:
			return o, errSyntax
		}
	}
	switch {
	case err != nil:
	case o.keysAt == 0:
		err = errSyntax
	case inGroup && o.group == nil:
		err = errMissingGroup
	}
	return o, err
}

// parseMilliseconds parses the number after BLOCK.
func parseMilliseconds(arg []byte) (int64, *katakv.Error) {
	n, ok := ParseInt(arg)
	switch {
	case !ok:
		return 0, katakv.Errorf(katakv.CodeInvalid, "timeout is not an integer or out of range")
	case n < 0:
		return 0, katakv.Errorf(katakv.CodeInvalid, "timeout is negative")
	}
	return n, nil
}

func (o *streamReadOptions) parseClaim(minIdle []byte, inGroup bool) *katakv.Error {
	switch o.minIdle, o.claims = ParseInt(minIdle); {
	case !inGroup:
		return invalidf("The CLAIM option is only supported by XREADGROUP. You called XREAD instead.")
	case !o.claims:
		return invalidf("min-idle-time is not an integer or out of range")
	case o.minIdle < 0:
		return invalidf("min-idle-time must be a positive integer")
	}
	return nil
}

func errUnbalanced(inGroup bool) *katakv.Error {
	name, ids := "xread", "an ID, '+', or '$'"
	if inGroup {
		name, ids = "xreadgroup", "an ID or '>'"
	}
	return invalidf("Unbalanced '%s' list of streams: for each stream key %s must be specified.", name, ids)
}

// streamReadKeys finds the keys of XREAD and XREADGROUP.
func streamReadKeys(args [][]byte) keyPositions {
	o, err := parseStreamRead(args)
	if err != nil {
		return keyPositions{}
	}
	return keyPositions{first: o.keysAt, n: o.keys, step: 1}
}

var errNewForRead = katakv.Errorf(katakv.CodeInvalid,
	"The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")

var _ = register(&Spec{
	Name: "xread", Syntax: "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]", Arity: -4,
	Flags: SpecReadOnly, Group: GroupStream, Since: "5.0.0", StreamsAt: 1, Complexity: "O(N) for N entries returned",
	Exec: streamRead, Options: checkStreamRead,
	Summary: "Returns the entries of streams after the given ids; $ stands for the last one so far, and + for the " +
		"one before the last entry",
})

func streamRead(tx Tx, args [][]byte) Reply {
	o, _ := parseStreamRead(args)
	after := make([]stream.ID, o.keys)
	for i := range after {
		s, err := openStream(tx, args[o.keysAt+i])
		if err == nil {
			after[i], err = readAfter(s, args[o.keysAt+o.keys+i])
		}
		if err != nil {
			return ErrorReply(err)
		}
	}
	reply := Reply{Kind: ReplyPairMap}
	for i, id := range after {
		from, ok := id.Next()
		if !ok {
			continue
		}
		key := args[o.keysAt+i]
		s, _ := openStream(tx, key)
		if entries := entriesReply(s, s.Ascend, from, stream.MaxID, o.count); len(entries.Array) > 0 {
			reply.Array = append(reply.Array, BulkReply(key), entries)
		}
	}
	if len(reply.Array) == 0 {
		return Reply{Kind: ReplyNilArray}
	}
	return reply
}

// readAfter returns the id behind which XREAD reads a stream.
func readAfter(s *stream.Stream, arg []byte) (stream.ID, *katakv.Error) {
	switch string(arg) {
	case "$":
		return s.LastID(), nil
	case "+":
		id, _ := s.TopID().Prev() // 0-0 if there are no entries: the first one will do then
		return id, nil
	case ">":
		return stream.ID{}, errNewForRead
	}
	return parseExactID(arg, 0)
}
