package set

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var (
	_ = commands.Add(setAlgebraSpecs("sinter", "the intersection of sets",
		"O(N*M) for M sets, of which the smallest has N members",
		collection.Intersect)...)
	_ = commands.Add(setAlgebraSpecs("sunion", "the union of sets", "O(N) for N members in all sets",
		collection.Unite)...)
	_ = commands.Add(setAlgebraSpecs("sdiff", "the difference of sets",
		"O(N) for N members in all sets", collection.Subtract)...)
)

// setAlgebraSpecs returns the rows of a command that combines sets, such as SINTER, and of the one that stores the
// result, such as SINTERSTORE.
func setAlgebraSpecs(name, result, cost string, combine func([]*collection.Map) [][]byte) []*command.Spec {
	store := name + "store"
	return []*command.Spec{
		{
			Name: name, Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
			Flags: command.SpecReadOnly, Since: "1.0.0", Complexity: cost, Tips: "nondeterministic_output_order",
			Exec: func(tx command.Tx, args [][]byte) command.Reply {
				sets, err := openSets(tx, args[1:])
				if err != nil {
					return command.ErrorReply(err)
				}
				return combinedReply(tx, combine(sets))
			},
			Summary: "Returns " + result,
		},
		{
			Name: store, Syntax: "destination key [key ...]", Arity: -3, FirstKey: 1, LastKey: -1, Step: 1,
			Flags: command.SpecWrite | command.SpecDenyOOM, Since: "1.0.0", Complexity: cost,
			Access: "OW update;RO access", Evidence: command.EvidencePositive,
			Exec: func(tx command.Tx, args [][]byte) command.Reply {
				sets, err := openSets(tx, args[2:])
				if err != nil {
					return command.ErrorReply(err)
				}
				return storeSet(tx, args[1], combine(sets), store)
			},
			Summary: "Stores " + result + " in the destination, and returns its size",
		},
	}
}

// combinedReply returns a set of members, whose memory the command has charged.
func combinedReply(tx command.Tx, members [][]byte) command.Reply {
	sink := tx.Sink(len(members))
	if sink == nil {
		return command.Reply{Kind: command.ReplySet, Array: command.TextsReply(members).Array}
	}
	for _, member := range members {
		sink.EmitBulk(command.ReplySet, member)
	}
	return command.Reply{Kind: command.ReplySet}
}

// openSets opens the input sets of a command such as SINTER. An absent key is an empty set, and a key of another type
// is an error.
func openSets(tx command.Tx, keys [][]byte) ([]*collection.Map, *katakv.Error) {
	sets := make([]*collection.Map, len(keys))
	for i, key := range keys {
		var err *katakv.Error
		if sets[i], err = openSet(tx, key); err != nil {
			return nil, err
		}
	}
	return sets, nil
}

// storeSet replaces the value of the key by a set of the members, or deletes the key if there are none.
func storeSet(tx command.Tx, key []byte, members [][]byte, event string) command.Reply {
	return command.StoreResult(tx, key, keyevent.Set, event, len(members), func() {
		s := collection.OpenSet(tx.Collection(key, command.TypeSet))
		s.Fill(members)
		s.Save()
	})
}

// parseIntersection parses numkeys key [key ...] [LIMIT limit]. A limit of zero means no limit. These are the arguments
// of SINTERCARD, for which Redis has its own message if keys are missing.
func parseIntersection(args [][]byte) (keys [][]byte, limit int, err *katakv.Error) {
	keys, rest, err := datatype.TakeCountedKeys(args, 1)
	if err == syntax.ErrSyntax {
		err = syntax.Invalidf("Number of keys can't be greater than number of args")
	}
	if err == nil {
		limit, err = datatype.ParseLimit(rest)
	}
	return keys, limit, err
}

func checkIntersection(args [][]byte) *katakv.Error {
	_, _, err := parseIntersection(args)
	return err
}

var _ = commands.Add(&command.Spec{
	Name: "sintercard", Syntax: "numkeys key [key ...] [LIMIT limit]", Arity: -3, CountAt: 1,
	Flags: command.SpecReadOnly, Since: "7.0.0", Complexity: "O(N*M) for M sets, of which the smallest has N members",
	Exec: countIntersection, Options: checkIntersection,
	Summary: "Returns how many members all of the sets have, or the limit if there are more",
})

// countIntersection implements SINTERCARD: it returns the size of the intersection of sets, up to the optional limit.
func countIntersection(tx command.Tx, args [][]byte) command.Reply {
	keys, limit, _ := parseIntersection(args)
	sets, err := openSets(tx, keys)
	if err != nil {
		return command.ErrorReply(err)
	}
	return command.IntReply(int64(collection.CountCommon(sets, limit)))
}
