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

// readingAt wraps the handler of a read-only JSON command whose key is args[key]. It opens the document, and returns
// the document's first error, if any, instead of the handler's reply.
func readingAt(key int, exec func(call) command.Reply) command.Func {
	return open.At(key, func(_ command.Tx, args [][]byte, d *document.Document) command.Reply {
		reply := exec(call{d, args})
		return command.ReplyUnless(d.Err(), reply)
	})
}

// writing wraps the handler of a JSON command that edits the document at its first argument. The handler edits in
// memory. Its changes are stored, and the keyspace event is emitted, only if it has changed something without an error.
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

// prepare computes the writes for an edited JSON document, and returns the command's first error, if any. It rejects a
// document that grows and exceeds max-value-bytes. One that does not grow is accepted, so that a document can still be
// edited after the limit was lowered.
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

// path parses the JSON path in args[at], and charges its length to the command's work limit. It returns the root path
// if the argument is absent. It also does so after an error, which it records in the document, so callers need no
// check.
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

// value validates the JSON text in args[at], and returns its canonical form. It records an error in the document if the
// text is invalid or the command's work limit is exceeded.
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

// integer parses the integer in args[at], or returns otherwise if the argument is absent. It records an invalid number
// as the document's error, which later replaces the command's reply.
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

// matches returns the values that a JSON path selects. It records an error if the key does not exist. After any error
// it returns nil, because the matches may be incomplete.
func (c call) matches(path *jsonpath.Path) []*document.Node {
	if !c.Exists() {
		c.Fail(errNoKey)
	}
	if matches := path.Select(c.Document); c.Err() == nil {
		return matches
	}
	return nil
}

// each returns an array with the result of reply for each JSON value. It charges the array to the command's work limit
// before it allocates it, and stops at the first error.
func (c call) each(nodes []*document.Node, reply func(*document.Node) command.Reply) command.Reply {
	if !c.Allocate(replyWork * len(nodes)) {
		return command.Reply{}
	}
	replies := make([]command.Reply, len(nodes))
	for i := 0; i < len(nodes) && c.Err() == nil; i++ {
		replies[i] = reply(nodes[i])
	}
	return arrayReply(replies...)
}

// query builds the reply of a JSON read command. A JSONPath, which begins with $, yields an array with a reply for each
// match. A legacy path yields the reply for its first match, or an error if there is none.
func (c call) query(path *jsonpath.Path, reply func(*document.Node) command.Reply) command.Reply {
	switch matches := c.matches(path); {
	case !path.IsLegacy():
		return c.each(matches, reply)
	case len(matches) > 0:
		return reply(matches[0])
	}
	return c.fail(errNoPath(path, ""))
}

// queryKind is [call.query] for a JSON command that applies to one kind of value, such as JSON.ARRLEN. A match of
// another kind yields nil with a JSONPath, and an error with a legacy path (one that does not begin with $).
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

// update calls change for each JSON value of the given kind that the path matches. A JSONPath, which begins with $,
// yields an array with a reply for each match, nil for those of other kinds. A legacy path yields the reply of the last
// change, or an error if no match has the kind.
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
