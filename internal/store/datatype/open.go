package datatype

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Open returns the elements of a key that is absent or holds a collection of type t, and an error for any other type.
func Open(tx command.Tx, key []byte, t command.Type) (collection.Store, *katakv.Error) {
	if v := tx.Find(key); v.Found() && v.Type != t {
		return nil, command.ErrWrongType
	}
	return tx.Collection(key, t), nil
}

var ErrNotPositive = katakv.Errorf(katakv.CodeInvalid, "value is out of range, must be positive")

var ErrCount = katakv.Errorf(katakv.CodeInvalid, "count should be greater than 0")

var errNumKeys = syntax.Invalidf("numkeys should be greater than 0")

// TakeCountedKeys returns the keys after the argument args[at], which is their number, and the arguments after them.
func TakeCountedKeys(args [][]byte, at int) (keys, rest [][]byte, err *katakv.Error) {
	n, ok := syntax.ParseInt(args[at])
	rest = args[at+1:]
	switch {
	case !ok || n < 1:
		return nil, nil, errNumKeys
	case n > int64(len(rest)):
		return nil, nil, syntax.ErrSyntax
	}
	return rest[:n], rest[n:], nil
}
