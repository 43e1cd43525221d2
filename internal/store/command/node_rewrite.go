package command

import (
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Rewrite returns the operation that gives a key a value that was made elsewhere, of copies of keys: see package
// executor. payload is what DUMP returns; nil: the key is deleted. It expires at expireAt, in milliseconds since 1970;
// zero: never. events tell what was done to the key. If the payload cannot be stored, nothing of the transaction takes
// effect: another of its commands may delete the original.
func Rewrite(key, payload []byte, expireAt int64, events []keyevent.Event) Operation {
	args := [][]byte{key, strconv.AppendInt(nil, expireAt, 10), payload}
	for _, e := range events {
		args = append(args, strconv.AppendInt(nil, int64(e.Class), 10), []byte(e.Name))
	}
	return New("rewrite", args...)
}

var _ = registerForNodes(&Spec{
	Name: "rewrite", Arity: -4, Flags: SpecWrite | SpecDenyOOM, FirstKey: 1, LastKey: 1, Step: 1,
	FeatureLevel: feature.Level10, ValueOverhead: MaxValueOverhead, Exec: rewrite,
	Options: func(args [][]byte) *katakv.Error {
		_, ok := ParseInt(args[2])
		for i := 4; i < len(args); i += 2 {
			_, isNumber := ParseInt(args[i])
			ok = ok && isNumber && i+1 < len(args)
		}
		if !ok {
			return errSyntax
		}
		return nil
	},
})

func rewrite(tx Tx, args [][]byte) Reply {
	key, payload, existed := args[1], args[3], tx.Exists(args[1])
	expireAt, _ := ParseInt(args[2])
	gone := len(payload) == 0 || expireAt != 0 && expireAt <= tx.Now()
	if !gone {
		value, err := rdb.ParseUpTo(payload, katakv.MaxValueBytes, maxRestoredElements)
		if err != nil {
			tx.Refuse(err)
			return ErrorReply(err)
		}
		if gone = value.Expire(tx.Now()); !gone {
			putRestored(tx, key, &value, existed, expireAt)
		}
	}
	if gone && existed {
		tx.Delete(key)
	}
	for i := 4; i < len(args); i += 2 {
		class, _ := ParseInt(args[i])
		if existed || class != int64(keyevent.New) { // else it was told when the key was written
			tx.Event(keyevent.Classes(class), string(args[i+1]), key)
		}
	}
	return OKReply()
}
