package datatype

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
)

// Opener opens the collection of a key, or returns an error if the key holds another type. An absent key is empty.
type Opener[C any] func(tx command.Tx, key []byte) (C, *katakv.Error)

// NewOpener returns the [Opener] for keys of type t. wrap builds the type's data structure on the key's head and
// subkeys.
func NewOpener[C any](t command.Type, wrap func(collection.Store) C) Opener[C] {
	return func(tx command.Tx, key []byte) (none C, _ *katakv.Error) {
		if v := tx.Find(key); v.Found() && v.Type != t {
			return none, command.ErrWrongType
		}
		return wrap(tx.Collection(key, t)), nil
	}
}

// Then returns a command function that opens the collection at the first argument and passes it to exec. If the key
// holds another type, the function returns that error instead.
func (open Opener[C]) Then(exec func(tx command.Tx, args [][]byte, c C) command.Reply) command.Func {
	return open.At(1, exec)
}

// At is like [Opener.Then], which opens a collection and passes it to exec, for a command whose key is args[key].
func (open Opener[C]) At(key int, exec func(tx command.Tx, args [][]byte, c C) command.Reply) command.Func {
	return func(tx command.Tx, args [][]byte) command.Reply {
		c, err := open(tx, args[key])
		if err != nil {
			return command.ErrorReply(err)
		}
		return exec(tx, args, c)
	}
}

// Length returns the function of a command such as LLEN. It takes the number of elements from the key's record, and
// reads no subkeys.
func Length(t command.Type) command.Func {
	return func(tx command.Tx, args [][]byte) command.Reply {
		v := tx.Find(args[1])
		if v.Found() && v.Type != t {
			return command.ErrorReply(command.ErrWrongType)
		}
		return command.IntReply(int64(v.Size))
	}
}
