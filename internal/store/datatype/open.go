package datatype

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
)

// Opener opens the collection of a key, or returns an error if the key holds another type. An absent key is empty.
type Opener[C any] func(tx command.Tx, key []byte) (C, *katakv.Error)

// NewOpener returns the opener of a type, whose data structure wrap makes of a store.
func NewOpener[C any](t command.Type, wrap func(collection.Store) C) Opener[C] {
	return func(tx command.Tx, key []byte) (none C, _ *katakv.Error) {
		if v := tx.Find(key); v.Found() && v.Type != t {
			return none, command.ErrWrongType
		}
		return wrap(tx.Collection(key, t)), nil
	}
}

// Then returns a command that opens its first argument, and calls exec unless that fails.
func (open Opener[C]) Then(exec func(tx command.Tx, args [][]byte, c C) command.Reply) command.Func {
	return open.At(1, exec)
}

// At is [Opener.Then] for a key at another position.
func (open Opener[C]) At(key int, exec func(tx command.Tx, args [][]byte, c C) command.Reply) command.Func {
	return func(tx command.Tx, args [][]byte) command.Reply {
		c, err := open(tx, args[key])
		if err != nil {
			return command.ErrorReply(err)
		}
		return exec(tx, args, c)
	}
}

// Length returns a command such as LLEN, which takes the number of elements from the record alone.
func Length(t command.Type) command.Func {
	return func(tx command.Tx, args [][]byte) command.Reply {
		v := tx.Find(args[1])
		if v.Found() && v.Type != t {
			return command.ErrorReply(command.ErrWrongType)
		}
		return command.IntReply(int64(v.Size))
	}
}
