package json

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/syntax"
)

// pathWork is the cost of parsing a byte of a path, and replyWork that of an element of a reply; see
// [document.Document.Spend].
const pathWork, replyWork = 32, 96

const (
	grows = command.SpecWrite | command.SpecDenyOOM

	perMatch = "O(log N) for each match in a document of N bytes"
	perByte  = "O(N) for values of N bytes"
)

var (
	errNoKey = syntax.Invalidf("could not perform this operation on a key that doesn't exist")

	open           = datatype.NewOpener(ID, document.Open)
	defaultPath, _ = jsonpath.Parse([]byte("."))
)

// call is a command on one document. Its methods record errors in the document, and return harmless values. The first
// error then replaces the reply and discards all changes.
type call struct {
	*document.Document
	args [][]byte
}

// reading returns a command on the document in the first argument.
func reading(exec func(call) command.Reply) command.Func { return readingAt(1, exec) }

func readingAt(key int, exec func(call) command.Reply) command.Func {
	return open.At(key, func(_ command.Tx, args [][]byte, d *document.Document) command.Reply {
		reply := exec(call{d, args})
		return command.ReplyUnless(d.Err(), reply)
	})
}

// writing is like reading, and also stores the changes and emits a keyspace event for them.
func writing(event string, exec func(call) command.Reply) command.Func {
	return open.Then(func(tx command.Tx, args [][]byte, d *document.Document) command.Reply {
		reply := exec(call{d, args})
		if err := prepare(tx, args[1], d); err != nil {
			return command.ErrorReply(err)
		}
		if d.Changed() {
			d.Commit()
			tx.Event(keyevent.Module, event, args[1])
		}
		return reply
	})
}

// prepare gets a document ready for its commit. One that exceeds a lowered limit may still shrink.
func prepare(tx command.Tx, key []byte, d *document.Document) *katakv.Error {
	if d.Changed() && d.Err() == nil {
		if size, limit := d.Prepare(), tx.MaxValueBytes(); size > limit && size > tx.Find(key).Size {
			d.Fail(command.ValueTooLarge(size, limit))
		}
	}
	return d.Err()
}

func (c call) fail(err *katakv.Error) command.Reply {
	c.Fail(err)
	return command.Reply{}
}

// path parses an optional argument.
func (c call) path(at int) *jsonpath.Path {
	if at >= len(c.args) {
		return defaultPath
	}
	path, err := parsePath(c.args[at])
	if c.Fail(err); !c.Spend(pathWork * len(c.args[at])) {
		return defaultPath
	}
	return path
}

func parsePath(text []byte) (*jsonpath.Path, *katakv.Error) {
	path, err := jsonpath.Parse(text)
	if err != nil {
		return nil, syntax.Invalidf("%v", err)
	}
	return path, nil
}

// value returns the canonical form of an argument.
func (c call) value(at int) []byte {
	if !c.Spend(len(c.args[at])) {
		return nil
	}
	text, err := value.Compact(c.args[at])
	if err != nil {
		c.Fail(syntax.Invalidf("%v", err))
	}
	return text
}

// integer parses an optional argument.
func (c call) integer(at, otherwise int) int {
	if at >= len(c.args) {
		return otherwise
	}
	n, ok := syntax.ParseInt(c.args[at])
	if !ok {
		c.Fail(syntax.Invalidf("Couldn't parse as integer"))
	}
	return int(n)
}

// matches evaluates a path. The document must exist.
func (c call) matches(path *jsonpath.Path) []*document.Node {
	if !c.Exists() {
		c.Fail(errNoKey)
	}
	if matches := path.Select(c.Document); c.Err() == nil {
		return matches
	}
	return nil
}

// each returns an array with a reply for each node.
func (c call) each(nodes []*document.Node, reply func(*document.Node) command.Reply) command.Reply {
	if !c.Spend(replyWork * len(nodes)) {
		return command.Reply{}
	}
	replies := make([]command.Reply, len(nodes))
	for i := 0; i < len(nodes) && c.Err() == nil; i++ {
		replies[i] = reply(nodes[i])
	}
	return arrayReply(replies...)
}

// query replies for each match of a JSONPath, or for the first match of a legacy path, which must have one.
func (c call) query(path *jsonpath.Path, reply func(*document.Node) command.Reply) command.Reply {
	switch matches := c.matches(path); {
	case !path.IsLegacy():
		return c.each(matches, reply)
	case len(matches) > 0:
		return reply(matches[0])
	}
	return c.fail(errNoPath(path, ""))
}

// queryKind is query for one kind of values. Any other yields nil, or an error with a legacy path.
func (c call) queryKind(path *jsonpath.Path, kind value.Kind, reply func(*document.Node) command.Reply) command.Reply {
	return c.query(path, func(n *document.Node) command.Reply {
		if n.Kind() == kind {
			return reply(n)
		}
		if path.IsLegacy() {
			c.Fail(errWrongKind(kind, n.Kind()))
		}
		return command.Reply{}
	})
}

// update changes all matches of one kind. A JSONPath gets a reply for each match, which is nil for other kinds. A
// legacy path gets that of the last change, and needs one.
func (c call) update(path *jsonpath.Path, kind value.Kind, change func(*document.Node) command.Reply) command.Reply {
	last, found := command.Reply{}, false
	all := c.each(c.matches(path), func(n *document.Node) command.Reply {
		if n.Kind() != kind {
			return command.Reply{}
		}
		last, found = change(n), true
		return last
	})
	switch {
	case !path.IsLegacy():
		return all
	case !found:
		return c.fail(errNoPath(path, notOfKind[kind]))
	}
	return last
}

// notOfKind completes errNoPath, in Redis's words.
var notOfKind = map[value.Kind]string{
	value.Boolean: " or not a bool", value.Float: " or does not contains a number", value.String: " or not a string",
	value.Array: " or not an array", value.Object: " or not an object",
}

func errNoPath(path *jsonpath.Path, alternative string) *katakv.Error {
	return syntax.Invalidf("Path '%s' does not exist%s", syntax.Printable([]byte(path.String())), alternative)
}

func errWrongKind(expected, found value.Kind) *katakv.Error {
	return katakv.Errorf(katakv.CodeWrongType, "wrong type of path value - expected %v but found %v", expected, found)
}

func arrayReply(elements ...command.Reply) command.Reply {
	return command.Reply{Kind: command.ReplyArray, Array: elements}
}

func lengthReply(n *document.Node) command.Reply { return command.IntReply(int64(n.Len())) }
