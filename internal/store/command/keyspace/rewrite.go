package keyspace

import (
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Rewrite returns the operation that stores a whole value that the cross-shard executor has computed from copies of
// keys. payload is in the format of DUMP; nil deletes the key. expireAt is in milliseconds since 1970; zero means
// never. events are the keyspace events to emit for the key. If the payload cannot be stored, the whole transaction is
// refused, because another of its commands may delete the original.
func Rewrite(key, payload []byte, expireAt int64, events []keyevent.Event) command.Operation {
	args := [][]byte{key, strconv.AppendInt(nil, expireAt, 10), payload}
	for _, e := range events {
		args = append(args, strconv.AppendInt(nil, int64(e.Class), 10), []byte(e.Name))
	}
	return command.New("rewrite", args...)
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "rewrite", Arity: -4, Flags: command.SpecWrite | command.SpecDenyOOM, FirstKey: 1, LastKey: 1, Step: 1,
	ValueOverhead: command.MaxValueOverhead, Exec: rewrite,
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

// rewrite executes [Rewrite]: it replaces a key by a DUMP payload that the cross-shard executor has computed, and emits
// the keyspace events in the remaining arguments. An empty or expired payload deletes the key. An invalid payload
// refuses the whole transaction, because another of its commands may delete the original value.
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
		if existed || class != int64(keyevent.New) { // writing an absent key has emitted "new" already
			tx.Event(keyevent.Classes(class), string(args[i+1]), key)
		}
	}
	return command.OKReply()
}
