package json

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/syntax"
)

// values returns the canonical forms of the arguments from a position on.
func (c call) values(first int) (texts [][]byte) {
	for i := first; i < len(c.args) && c.Err() == nil; i++ {
		texts = append(texts, c.value(i))
	}
	return texts
}

// nearest resolves an array index, which counts from the end if it is negative, and clamps it to the existing elements.
// It returns zero for an empty array.
func nearest(index, length int) int { return max(min(jsonpath.Position(index, length), length-1), 0) }

var _ = commands.Add(&command.Spec{
	Name: "json.arrappend", Syntax: "key path value [value ...]", Arity: -4, Flags: grows, Since: "1.0.0",
	Complexity: perMatch, Exec: writing("json.arrappend", arrayAppend),
	Summary: "Appends values to the arrays at a path",
})

func arrayAppend(c call) command.Reply {
	texts := c.values(3)
	return c.update(c.path(2), value.Array, func(n *document.Node) command.Reply {
		n.Insert(n.Len(), texts)
		return lengthReply(n)
	})
}

var _ = commands.Add(&command.Spec{
	Name: "json.arrinsert", Syntax: "key path index value [value ...]", Arity: -5, Flags: grows, Since: "1.0.0",
	Complexity: perMatch, Exec: writing("json.arrinsert", arrayInsert),
	Summary: "Inserts values before an index into the arrays at a path",
})

// arrayInsert implements JSON.ARRINSERT: it inserts values before an index into each array that the path matches, and
// returns the new lengths. A negative index counts from the end. An index outside any of the arrays fails the whole
// command.
func arrayInsert(c call) command.Reply {
	index, texts := c.integer(3, 0), c.values(4)
	return c.update(c.path(2), value.Array, func(n *document.Node) command.Reply {
		if index < -n.Len() || index > n.Len() {
			return c.fail(syntax.Invalidf("index out of bounds"))
		}
		n.Insert(jsonpath.Position(index, n.Len()), texts)
		return lengthReply(n)
	})
}

var _ = commands.Add(&command.Spec{
	Name: "json.arrpop", Syntax: "key [FORMAT <STRINGS | EXPAND1 | EXPAND>] [path [index]]", Arity: -2,
	Flags: command.SpecWrite | command.SpecReturnsValues, Since: "1.0.0", Complexity: perMatch,
	Exec:    writing("json.arrpop", arrayPop),
	Summary: "Removes and returns an element, by default the last, of the arrays at a path",
})

// arrayPop implements JSON.ARRPOP: it removes and returns an element, by default the last, of each array that the path
// matches. An index out of range selects the nearest element, and an empty array yields nil. A legacy path, one that
// does not begin with $, supports only replies as JSON text.
func arrayPop(c call) command.Reply {
	format, pathAt := asText, 2
	if len(c.args) > 3 && syntax.EqualFold(c.args[2], "format") {
		format, pathAt = c.parseFormat(c.args[3], "strings"), 4
	}
	path, index, reply := c.path(pathAt), c.integer(pathAt+1, -1), c.formatter(format, value.Style{})
	if path.IsLegacy() && format != asText {
		return c.fail(syntax.Invalidf("Legacy paths are supported only with FORMAT STRINGS"))
	}
	return c.update(path, value.Array, func(n *document.Node) (popped command.Reply) {
		if n.Len() > 0 {
			at := nearest(index, n.Len())
			popped = reply(n.At(at))
			n.Cut(at, at+1)
		}
		return popped
	})
}

var _ = commands.Add(&command.Spec{
	Name: "json.arrtrim", Syntax: "key path start stop", Arity: 5, Flags: command.SpecWrite, Since: "1.0.0",
	Complexity: "O(N) for N removed bytes", Exec: writing("json.arrtrim", arrayTrim),
	Summary: "Keeps only an inclusive range of the arrays at a path",
})

// arrayTrim implements JSON.ARRTRIM: it keeps the elements from start to stop, inclusive, of each array that the path
// matches, and returns the new lengths.
func arrayTrim(c call) command.Reply {
	start, stop := c.integer(3, 0), c.integer(4, 0)
	return c.update(c.path(2), value.Array, func(n *document.Node) command.Reply {
		length := n.Len()
		end := min(nearest(stop, length)+1, length)
		// The tail is removed first, because removing the front shifts all positions.
		n.Cut(end, length)
		n.Cut(0, min(jsonpath.Position(start, length), end))
		return lengthReply(n)
	})
}

var _ = commands.Add(&command.Spec{
	Name: "json.arrindex", Syntax: "key path value [start [stop]]", Arity: -4, Flags: command.SpecReadOnly,
	Since: "1.0.0", Complexity: perByte, Exec: reading(arrayIndex),
	Summary: "Returns the first index of a value in the arrays at a path, or -1",
})

// arrayIndex implements JSON.ARRINDEX: for each array that the path matches, it returns the first position of a value
// from start up to stop (exclusive), or -1. A stop of zero means the end of the array. A start past the end is clamped
// to the last element, which is therefore still searched.
func arrayIndex(c call) command.Reply {
	if len(c.args) > 6 {
		return c.fail(syntax.ErrArguments(c.args[0]))
	}
	path, wanted, start, stop := c.path(2), c.Literal(c.value(3)), c.integer(4, 0), c.integer(5, 0)
	if !c.Exists() {
		return c.fail(errNoPath(path, ""))
	}
	return c.queryKind(path, value.Array, func(n *document.Node) command.Reply {
		end := n.Len()
		if stop != 0 {
			end = jsonpath.Position(stop, end)
		}
		return command.IntReply(int64(n.Find(wanted, nearest(start, n.Len()), end)))
	})
}
