package datatype

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// CheckPop checks the count of a command such as SPOP.
func CheckPop(args [][]byte) *katakv.Error {
	if len(args) > 3 {
		return syntax.ErrSyntax
	}
	if len(args) == 3 {
		if n, ok := syntax.ParseInt(args[2]); !ok || n < 0 {
			return errNotPositive
		}
	}
	return nil
}

var errNotPositive = syntax.Invalidf("value is out of range, must be positive")

var errCount = syntax.Invalidf("count should be greater than 0")

var errNumKeys = syntax.Invalidf("numkeys should be greater than 0")

// TakeCountedKeys parses numkeys key [key ...], as in LMPOP, where numkeys is args[at]. It returns the keys and the
// arguments after them.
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

// MultiPop holds the arguments of LMPOP or ZMPOP.
type MultiPop struct {
	Keys [][]byte
	// Last is set for RIGHT or MAX.
	Last  bool
	Count int64
}

// MultiPopSpec sets Options and Exec in the row of LMPOP, ZMPOP or one of their blocking forms. They share the syntax
// numkeys key [key ...] end [COUNT count]. first and last are the words for the two ends, such as LEFT and RIGHT, and
// pop executes the parsed command.
func MultiPopSpec(first, last string, pop func(command.Tx, MultiPop) command.Reply, s *command.Spec) *command.Spec {
	parse := func(args [][]byte) (o MultiPop, err *katakv.Error) {
		if o.Keys, args, err = TakeCountedKeys(args, s.CountAt); err != nil {
			return o, err
		}
		if len(args) == 0 || !syntax.EqualFold(args[0], first) && !syntax.EqualFold(args[0], last) {
			return o, syntax.ErrSyntax
		}
		for rest := args[1:]; len(rest) > 0; rest = rest[2:] {
			if len(rest) == 1 || o.Count > 0 || !syntax.EqualFold(rest[0], "count") {
				return o, syntax.ErrSyntax
			}
			n, ok := syntax.ParseInt(rest[1])
			if o.Count = n; !ok || n < 1 {
				return o, errCount
			}
		}
		o.Last, o.Count = syntax.EqualFold(args[0], last), max(o.Count, 1)
		return o, nil
	}
	s.Options = syntax.Check(parse)
	s.Exec = func(tx command.Tx, args [][]byte) command.Reply {
		// Options has already validated the arguments.
		o, _ := parse(args)
		return pop(tx, o)
	}
	return s
}
