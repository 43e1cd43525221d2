package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/collection"
)

// open returns the elements of a key that is absent or holds a collection of type t, and an error for any other type.
func open(tx Tx, key []byte, t Type) (collection.Store, *katakv.Error) {
	if v := tx.Find(key); v.Found() && v.Type != t {
		return nil, errWrongType
	}
	return tx.Collection(key, t), nil
}

// HeadLevel returns the feature level that is needed to store a value with a head; zero if every level with its type
// will do.
func HeadLevel(of Type, head []byte) katakv.FeatureLevel {
	switch {
	case of == TypeStream:
		return StreamLevel(head)
	case of == TypeSortedSet && collection.HasStaleMembers(head):
		return feature.Level12
	}
	return 0
}
