package keyspace

import (
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Rewrite returns the operation that gives a key a value that was made elsewhere, of copies of keys: see package
// executor. payload is what DUMP returns; nil: the key is deleted. It expires at expireAt, in milliseconds since 1970;
// zero: never. events tell what was done to the key. If the payload cannot be stored, nothing of the transaction takes
// effect: another of its commands may delete the original.
func Rewrite(key, payload []byte, expireAt int64, events []keyevent.Event) command.Operation {
	args := [][]byte{key, strconv.AppendInt(nil, expireAt, 10), payload}
	for _, e := range events {
		args = append(args, strconv.AppendInt(nil, int64(e.Class), 10), []byte(e.Name))
	}
	return command.New("rewrite", args...)
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "rewrite", Arity: -4, Flags: command.SpecWrite | command.SpecDenyOOM, FirstKey: 1, LastKey: 1, Step: 1,
	FeatureLevel: feature.CrossShardTransactions, ValueOverhead: command.MaxValueOverhead, Exec: rewrite,
	Options: func(args [][]byte) *katakv.Error {
		_, ok := syntax.ParseInt(args[2])
		for i := 4; i < len(args); i += 2 {
			_, isNumber := syntax.ParseInt(args[i])
			ok = ok && isNumber && i+1 < len(args)
		}
		if !ok {
			return syntax.ErrSyntax
		}
		return nil
	},
})

func rewrite(tx command.Tx, args [][]byte) command.Reply {
	key, payload, existed := args[1], args[3], tx.Exists(args[1])
	expireAt, _ := syntax.ParseInt(args[2])
	gone := len(payload) == 0 || expireAt != 0 && expireAt <= tx.Now()
	if !gone {
		value, err := parsePayload(payload, katakv.MaxValueBytes)
		if err != nil {
			tx.Refuse(err)
			return command.ErrorReply(err)
		}
		if gone = value.Expire(tx.Now()); !gone {
			putRestored(tx, key, &value, existed, expireAt)
		}
	}
	if gone && existed {
		tx.Delete(key)
	}
	for i := 4; i < len(args); i += 2 {
		class, _ := syntax.ParseInt(args[i])
		if existed || class != int64(keyevent.New) { // else it was told when the key was written
			tx.Event(keyevent.Classes(class), string(args[i+1]), key)
		}
	}
	return command.OKReply()
}
