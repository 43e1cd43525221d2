package str

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

// parseMSetEx parses MSETEX numkeys key value [key value ...] [options], and returns the alternating keys and values,
// and the options. Those are the options of SET, except for GET and the comparisons with a value, such as IFEQ.
func parseMSetEx(args [][]byte) (pairs [][]byte, o setOptions, err *katakv.Error) {
	n, ok := syntax.ParseInt(args[1])
	switch {
	case !ok || n < 1 || n > math.MaxInt32:
		return nil, o, syntax.Invalidf("invalid numkeys value")
	case 2*n > int64(len(args)-2):
		return nil, o, syntax.Invalidf("wrong number of key-value pairs")
	}
	o, err = parseSetOptions(args[2+2*n:])
	if o.returnOld || o.comparison.by > comparePresent {
		err = syntax.ErrSyntax
	}
	return args[2 : 2+2*n], o, err
}

func checkMSetEx(args [][]byte) *katakv.Error {
	_, o, err := parseMSetEx(args)
	if err == nil {
		_, err = o.expiry.At(nil, args[0])
	}
	return err
}

var _ = commands.Add(&command.Spec{
	Name: "msetex", Syntax: "numkeys key value [key value ...] [NX | XX] [" + datatype.ExpirySyntax + " | KEEPTTL]",
	Arity: -4, CountAt: 1, CountsPairs: true,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecChangesExpiry, Since: "8.4.0",
	Complexity: "O(N) for N keys", Access: "OW update",
	Tips: "request_policy:multi_shard response_policy:all_succeeded", Exec: msetEx, Options: checkMSetEx,
	Summary: "Sets several keys and their expiry atomically, optionally only if none exists (NX) or all do (XX)",
})

// msetEx implements MSETEX: it sets several keys with one expiry, or keeps each key's TTL, and returns 1. With NX or XX
// it checks all keys before the first write, and returns 0 without a change if one fails.
func msetEx(tx command.Tx, args [][]byte) command.Reply {
	pairs, o, _ := parseMSetEx(args)
	expireAt, err := o.expiry.At(tx, args[0])
	if err != nil {
		return command.ErrorReply(err)
	}
	var old []command.KeyInfo
	for i := 0; i < len(pairs) && o.needsOld(); i += 2 {
		old = append(old, tx.Find(pairs[i]))
		if holds, _ := o.comparison.holds(tx, pairs[i], old[i/2], nil); !holds {
			return command.IntReply(0)
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		if o.keepTTL {
			expireAt = old[i/2].ExpireAt
		}
		tx.Set(pairs[i], pairs[i+1], expireAt)
		if o.expiry.Option != nil { // unlike SET, MSETEX emits "expire" before "set"
			tx.Event(keyevent.Generic, "expire", pairs[i])
		}
		command.NotifySet(tx, pairs[i], false, expireAt)
	}
	return command.IntReply(1)
}
